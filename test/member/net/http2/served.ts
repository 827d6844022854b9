// Provides an in-memory connection of our HTTP/2 server, whose stream handlers record their
// callbacks.

import { Buffer } from 'node:buffer'
import { ServerConnection } from '../../../../member/src/net/http2/connection.ts'
import type { Http2Limits } from '../../../../member/src/net/http2/failure.ts'
import { type Field, encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import type { Http2Stream } from '../../../../member/src/net/http2/stream.ts'
import {
  DATA,
  END_HEADERS,
  type Frame,
  frame,
  FrameClient,
  GOAWAY,
  HEADERS,
  PREFACE,
  REQUEST,
  RESET,
} from '../../../support/http2-frames.ts'

export const LIMITS: Http2Limits = {
  streamsMax: 2000,
  headerBytesMax: 8192,
  streamWindowBytes: 40_000,
  windowBytes: 100_000,
}
/** Identifiers of HTTP/2 settings. */
export const [STREAM_WINDOW, FRAME_SIZE] = [4, 5]
export const STATUS = encodeLiterals([[':status', '200']])
export const TRAILERS = encodeLiterals([['grpc-status', '0']])

export interface Opened {
  readonly stream: Http2Stream
  readonly fields: readonly Field[]
  /** The callbacks that the stream's handler has received. */
  readonly events: string[]
}

export async function serve(limits: Partial<Http2Limits> = {}) {
  const client = new FrameClient()
  const opened: Opened[] = []
  let ends = 0
  const connection = new ServerConnection(client.server, {
    limits: { ...LIMITS, ...limits },
    accept(stream, fields) {
      const events: string[] = []
      opened.push({ stream, fields, events })
      return {
        data: (bytes) => void events.push(Buffer.from(bytes).toString('latin1')),
        halfClosed: () => void events.push('<end>'),
        drained: () => void events.push('<drained>'),
        closed: () => void events.push('<closed>'),
      }
    },
    onPing: () => false,
    onClose: () => {
      ends++
    },
  })
  await client.exchange(PREFACE)
  return { client, connection, opened, ends: () => ends }
}

export function open(id: number, flags = 0): Buffer {
  return frame(HEADERS, END_HEADERS | flags, id, REQUEST)
}

export function ofType(type: number, frames: readonly Frame[]): readonly Frame[] {
  return frames.filter((one) => one.type === type)
}

export function dataBytes(frames: readonly Frame[]): number[] {
  return ofType(DATA, frames).map(({ payload }) => payload.length)
}

export function sum(frames: readonly Frame[]): number {
  return dataBytes(frames).reduce((a, b) => a + b, 0)
}

/** Returns `stream:code` for each RST_STREAM and `end:code` for a GOAWAY. */
export function endings(frames: readonly Frame[]): string[] {
  return frames.flatMap(({ type, stream, payload }) => {
    if (type === RESET) return `${stream}:${payload.readUInt32BE(0)}`
    return type === GOAWAY ? `end:${payload.readUInt32BE(4)}` : []
  })
}
