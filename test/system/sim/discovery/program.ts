// The program of a simulated instance. It writes new keys through the voters that its agent names.
// Like the real client, it repeats a write only if that is known to have had no effect.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { SimProcess } from '../../../../member/src/simulator/environment/process.ts'
import type { Member } from '../../../../member/src/store/node/member.ts'
import type { Host, Instance } from './instance.ts'

const TIMEOUT_MS = 5000
const RETRY_MS = 50

type Outcome = 'done' | 'refused' | 'uncertain'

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

/** Writes like a REST client, which a draining member still serves, until the process ends. */
export async function writeThrough(platform: Host, instance: Instance): Promise<void> {
  for (const life = instance.life!; life.process.isAlive; await life.process.sleep(50)) {
    if (life.member !== undefined) await write(platform, life.member, life.process)
  }
}

function attempt(platform: Host, from: Instance): Promise<Outcome> | Outcome {
  const { endpoints } = from.life!.route!
  const to = platform.at(endpoints[platform.prng.next(endpoints.length)])
  const { member, process, isDraining } = to?.life ?? {}
  if (!member || !process || isDraining || !platform.reaches(from, to!)) return 'refused'
  return write(platform, member, process)
}

async function write(platform: Host, member: Member, process: SimProcess): Promise<Outcome> {
  const key = new TextEncoder().encode(platform.newId())
  const died = Promise.withResolvers<undefined>()
  const forget = process.onKill(() => died.resolve(undefined))
  process.callCount++
  try {
    const put = member.put({ key, value: key }, { timeoutMs: TIMEOUT_MS })
    const result = await Promise.race([put, died.promise])
    if (result === undefined) return 'uncertain'
    platform.rules.onAcknowledged(member.clusterId, key, result.revision)
    return 'done'
  } catch (error) {
    if (!(error instanceof RaftbaseError)) throw error
    return error.code === 'OUTCOME_UNKNOWN' ? 'uncertain' : 'refused'
  } finally {
    process.callCount--
    forget()
  }
}
