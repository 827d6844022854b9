// Slows down the links and the CPU of a scenario's members, and measures what that does to writes.

import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { MemberId } from '../../../member/src/wire/raft-types.ts'
import type { Scenario } from './scenario.ts'

/** Delays each packet by what `delayMsOf` returns for the ends of its link, and keeps their order. */
export function delayLinks(run: Scenario, delayMsOf: (ends: readonly MemberId[]) => number): void {
  const { network, world } = run.cluster
  const send = network.send.bind(network)
  const lastAtMs = new Map<string, number>()
  network.send = (packet) => {
    const link = packet.from + packet.to
    const dueMs = run.nowMs + delayMsOf([packet.from, packet.to])
    const atMs = Math.max(dueMs, (lastAtMs.get(link) ?? 0) + 0.001)
    lastAtMs.set(link, atMs)
    world.schedule({ delayMs: atMs - run.nowMs, run: () => send(packet) })
  }
}

/** Pauses and resumes a member for ever, and calls `next` for the lengths of each cycle. */
export function throttle(
  run: Scenario,
  member: SimMember,
  next: () => { readonly pausedMs: number; readonly runningMs: number },
): void {
  const { world } = run.cluster
  const { pausedMs, runningMs } = next()
  if (pausedMs > 0) {
    member.process!.pause()
    world.schedule({ delayMs: pausedMs, run: () => member.process!.resume() })
  }
  world.schedule({ delayMs: pausedMs + runningMs, run: () => throttle(run, member, next) })
}

export async function medianWriteMs(run: Scenario, via: SimMember): Promise<number> {
  const times: number[] = []
  while (times.length < 11) {
    const put = run.put(via, 5000)
    const ms = await run.until('a response', () => put.outcome !== undefined, 7000)
    times.push(put.outcome?.type === 'done' ? ms : Infinity)
    await run.pass(50 + run.prng.next(200))
  }
  return times.toSorted((a, b) => a - b)[5]!
}

export function slowNames(run: Scenario): readonly string[] {
  return run.members.filter(({ member }) => member?.status().isSlow).map(({ name }) => name)
}
