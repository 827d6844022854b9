// Parses the parameters of a SETTINGS frame that affect their receiver (RFC 9113 §6.5).

import type { Buffer } from 'node:buffer'
import { Failure } from './failure.ts'
import {
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  PAYLOAD_BYTES,
  PROTOCOL_ERROR,
  SETTING,
  WINDOW_MAX,
} from './frames.ts'

/** An absent parameter is unchanged. */
interface Settings {
  /**
   * The smallest size in the frame, because the sender may have evicted entries down to that size.
   */
  tableBytes?: number
  streamsMax?: number
  streamWindowBytes?: number
  payloadBytes?: number
}

const SETTING_BYTES = 6

/** Throws a Failure. */
export function readSettings(payload: Buffer): Settings {
  if (payload.length % SETTING_BYTES !== 0) {
    throw new Failure(FRAME_SIZE_ERROR, 'truncated SETTINGS frame')
  }
  const settings: Settings = {}
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const name = payload.readUInt16BE(at)
    const value = payload.readUInt32BE(at + 2)
    if (name === SETTING.tableBytes) {
      settings.tableBytes = Math.min(value, settings.tableBytes ?? value)
    } else if (name === SETTING.mayPush) {
      if (value > 1) throw new Failure(PROTOCOL_ERROR, 'invalid SETTINGS_ENABLE_PUSH')
    } else if (name === SETTING.streamsMax) {
      settings.streamsMax = value
    } else if (name === SETTING.streamWindowBytes) {
      if (value > WINDOW_MAX) throw new Failure(FLOW_CONTROL_ERROR, 'a window is too large')
      settings.streamWindowBytes = value
    } else if (name === SETTING.payloadBytes) {
      if (value < PAYLOAD_BYTES || value >= 2 ** 24) {
        throw new Failure(PROTOCOL_ERROR, 'invalid SETTINGS_MAX_FRAME_SIZE')
      }
      settings.payloadBytes = value
    }
  }
  return settings
}
