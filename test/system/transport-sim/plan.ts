// The plan of one run, drawn entirely from its seed before the run begins: the links, the traffic,
// the faults with their times, and transport limits so small that each is reached many times.

import { SeededPrng, type Prng } from '../../../lib/prng.ts'
import type { TransportLimits } from '../../../member/src/store/transport/options.ts'
import { drawFaults, type Fault } from './fault-plan.ts'
import type { WireProfile } from './pipe.ts'

export interface TransportPlan {
  readonly seed: number
  readonly members: number
  readonly wire: WireProfile
  readonly limits: TransportLimits
  readonly traffic: TrafficProfile
  readonly chaosMs: number
  /** The faults, sorted by time. */
  readonly faults: readonly Fault[]
}

export interface TrafficProfile {
  /** The longest pause between two turns in which a member sends. */
  readonly pauseMs: number
  readonly messagesPerTurnMax: number
  /** The longest pause between two snapshots of a member. */
  readonly snapshotPauseMs: number
}

const KIB = 1024

export function planOf(seed: number): TransportPlan {
  const prng = new SeededPrng(seed)
  const members = pick(prng, [2, 3, 3, 4])
  const keepAliveMs = pick(prng, [50, 100, 500])
  const wire = drawWire(prng, keepAliveMs)
  const limits = drawLimits(prng, { keepAliveMs, writeBytes: wire.writableBytes })
  const chaosMs = 2000 + prng.next(8000)
  return {
    seed,
    members,
    limits,
    wire,
    traffic: {
      pauseMs: pick(prng, [5, 20, 100]),
      messagesPerTurnMax: pick(prng, [1, 5, 20]),
      snapshotPauseMs: pick(prng, [200, 2000]),
    },
    chaosMs,
    faults: drawFaults(prng, { members, chaosMs }),
  }
}

/** The most writes that the largest frame may take, because each costs time. */
const FRAME_WRITES_MAX = 40

function drawLimits(
  prng: Prng,
  { keepAliveMs, writeBytes }: { keepAliveMs: number; writeBytes: number },
): TransportLimits {
  const frameBytes = pick(prng, [500, 4 * KIB, 64 * KIB, 128 * KIB])
  const maxFrameBytes = Math.min(frameBytes, FRAME_WRITES_MAX * writeBytes)
  const redialMinMs = pick(prng, [5, 20])
  const maxPendingHandshakes = pick(prng, [4, 64])
  return {
    maxFrameBytes,
    sendQueueBytes: maxFrameBytes * pick(prng, [1, 2, 5]) + prng.next(100),
    sendQueueCount: pick(prng, [1, 3, 50, 16_384]),
    writeBytes,
    handshakeTimeoutMs: pick(prng, [300, 1500]),
    keepAliveMs,
    keepAliveTimeoutMs: keepAliveMs * pick(prng, [3, 4]),
    redialMinMs,
    redialMaxMs: redialMinMs * pick(prng, [1, 10, 25]),
    peerLostMs: pick(prng, [1, 50]),
    maxPendingHandshakes,
    maxConnections: maxPendingHandshakes + pick(prng, [16, 64]),
    maxGuests: 1,
    snapshotIdleMs: pick(prng, [500, 2000]),
    snapshotInstallMs: 3000,
  }
}

/**
 * The data that the transport cannot observe, in kernel buffers and in a write that has begun,
 * passes within a fraction of the keep-alive interval. A whole frame may take far longer.
 */
function drawWire(prng: Prng, keepAliveMs: number): WireProfile {
  const delayMinMs = pick(prng, [0.05, 0.5, 2])
  const delayMaxMs = delayMinMs + pick(prng, [0.1, 1, 10])
  const bufferBytes = pick(prng, [1, 16, 256]) * KIB
  const bytesPerMs = Math.max(pick(prng, [100, 1000, 100_000]), (8 * bufferBytes) / keepAliveMs)
  const bufferMs = delayMaxMs + bufferBytes / bytesPerMs
  const movingBytes = Math.floor((bufferBytes / bufferMs) * (keepAliveMs / 4))
  return {
    delayMinMs,
    delayMaxMs,
    bytesPerMs,
    bufferBytes,
    writableBytes: Math.min(movingBytes, pick(prng, [1, 64]) * KIB),
    pieceBytesMax: pick(prng, [1500, 64 * KIB]),
  }
}

export function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.next(choices.length)]!
}
