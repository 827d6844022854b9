// The program of a simulated instance. It writes new keys through the voters that its agent names.
// Like the real client, it repeats a write only if that is known to have had no effect.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Host, Instance } from './instance.ts'

const TIMEOUT_MS = 5000
const RETRY_MS = 50

/** Resolves when the program has had SIGTERM and has finished its last call. */
export async function runProgram(platform: Host, instance: Instance): Promise<void> {
  const { world, prng, rules } = platform
  const life = instance.life!
  while (world.nowMs < (life.closesAtMs ?? Infinity)) {
    const deadlineMs = world.nowMs + TIMEOUT_MS
    let outcome = life.isOpen ? await attempt(platform, instance) : 'done'
    while (outcome === 'refused' && world.nowMs < deadlineMs) {
      await life.process.sleep(RETRY_MS)
      outcome = await attempt(platform, instance)
    }
    const nextMs = world.nowMs + prng.next(2 * platform.thinkMs)
    do await life.process.sleep(Math.min(nextMs - world.nowMs + 1, 200))
    while (world.nowMs < Math.min(nextMs, life.closesAtMs ?? Infinity))
    if (outcome !== 'done') rules.onDisruption(`a write of ${instance.name} is ${outcome}`)
  }
}

async function attempt(platform: Host, from: Instance): Promise<'done' | 'refused' | 'uncertain'> {
  const { endpoints } = from.life!.route!
  const to = platform.at(endpoints[platform.prng.next(endpoints.length)])
  const { member, process, isDraining } = to?.life ?? {}
  if (!member || !process || isDraining || !platform.reaches(from, to!)) return 'refused'
  const key = new TextEncoder().encode(platform.newId())
  const died = Promise.withResolvers<undefined>()
  const forget = process.onKill(() => died.resolve(undefined))
  process.callCount++
  try {
    const put = member.put({ key, value: key }, { timeoutMs: TIMEOUT_MS })
    if ((await Promise.race([put, died.promise])) === undefined) return 'uncertain'
    platform.rules.onAcknowledged(member.clusterId, key)
    return 'done'
  } catch (error) {
    if (!(error instanceof RaftbaseError)) throw error
    return error.code === 'OUTCOME_UNKNOWN' ? 'uncertain' : 'refused'
  } finally {
    process.callCount--
    forget()
  }
}
