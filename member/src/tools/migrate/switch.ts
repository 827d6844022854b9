// The switch that ends a migration. After the user has stopped the writers, it waits until the
// source is quiet, compares both sides, adds the leases and deadlines, and leaves the target above
// the source's revision with its history compacted. It changes nothing in the source. It can be
// interrupted and run again until its last transaction removes the bookkeeping keys.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { Pair } from '../../client/bulk/pages.ts'
import type { Copy } from './copy.ts'
import { DeadlineLeases } from './deadline-leases.ts'
import { clusterTimeMs, mustBeLeasable, storesDeadlines } from './deadlines.ts'
import { quoteKey } from './keys.ts'
import { LeasedKeys } from './leased-keys.ts'
import { type Grants, KeptLeases, leaseExpired, readGrants } from './leases.ts'
import { isSameCounter, MachineLogs } from './machine-logs.ts'
import { countKeys, isCopied, isStaged, pairsOf } from './pages.ts'

const POLL_MS = 100

export interface Switched {
  readonly keys: number
  readonly leases: number
  readonly sourceRevision: number
  readonly targetRevision: number
}

/** `lastCheck` runs when the target is complete but not yet released, and may throw. */
export async function switchOver(
  copy: Copy,
  quietMs: number,
  lastCheck?: (grants: Grants) => Promise<void>,
): Promise<Switched> {
  const { source, target, report, deadlines } = copy
  await waitUntilQuiet(copy, quietMs)
  const converts = deadlines.count > 0 && !(await storesDeadlines(target.side))
  if (converts) mustBeLeasable(deadlines.keys())
  const { writeCount } = copy
  const mustBeQuiet = async (): Promise<void> => {
    await copy.readDeadlines()
    await copy.catchUp()
    if (copy.writeCount !== writeCount) throw stillWritten(copy)
  }
  await target.seal()
  const machines = new MachineLogs()
  const leased = await compare(copy, machines)
  const grants = await readGrants(source, leased.leases)
  report({ type: 'leasing', leases: grants.size, keys: leased.count })
  // Each lease or key that expires in the source takes one more revision there, which a watcher may
  // still see.
  await target.raise(source.revision + grants.size + deadlines.count + 2)
  await target.moveTo({ ...target.checkpoint, stage: 'switch' })
  for (const changes of machines.writes(target.checkpoint)) await target.write(changes)
  const converted = converts ? await planLeases(copy, grants) : undefined
  const allGrants = new Map([...grants, ...(converted?.grants ?? [])])
  const leases = new KeptLeases(target.side, allGrants)
  try {
    await leases.grant()
    for (const changes of leased.writes((id) => grants.has(id), target.checkpoint)) {
      await target.write(changes)
    }
    await mustBeQuiet()
    if (deadlines.count > 0) {
      if (converted === undefined) {
        await target.unseal()
        await target.write(deadlines.writes(target.checkpoint))
      } else {
        // These leases are kept alive too, so nothing expires and the target stays sealed.
        await target.write(converted.writes(deadlines.timedKeys(), target.checkpoint))
      }
      const differing = await findDifference(copy, { grants, converted })
      if (differing !== undefined) {
        // A touch in the source or an expired lease in the target would explain it better.
        await mustBeQuiet()
        await leases.confirm()
        throw changedByOthers(differing)
      }
    }
    await target.compact()
    await lastCheck?.(allGrants)
    await leases.confirm()
    await mustBeQuiet()
    await target.release()
  } catch (error) {
    throw hasCode(error, 'NOT_FOUND') ? leaseExpired(error) : error
  } finally {
    leases.stop()
  }
  await target.compact()
  const keys = await countKeys(target.side)
  const revisions = { sourceRevision: source.revision, targetRevision: target.side.revision }
  return { keys, leases: allGrants.size, ...revisions }
}

async function planLeases(
  { source, deadlines, report }: Copy,
  sourceGrants: Grants,
): Promise<DeadlineLeases> {
  const timeMs = await clusterTimeMs(source)
  const keys = [...deadlines.timedKeys()]
  const converted = new DeadlineLeases({ keys, timeMs, sourceGrants })
  if (keys.length > 0)
    report({ type: 'converting', leases: converted.grants.size, keys: keys.length })
  return converted
}

async function waitUntilQuiet(copy: Copy, quietMs: number): Promise<void> {
  const { clock, timeoutMs } = copy.source
  await copy.catchUp()
  await copy.readDeadlines()
  copy.report({ type: 'waiting', key: undefined })
  const beganMs = clock.monotonicMs()
  let sinceMs = beganMs
  for (;;) {
    const { writeCount } = copy
    const askedMs = clock.monotonicMs()
    await copy.catchUp()
    await copy.readDeadlines()
    if (copy.writeCount !== writeCount) {
      sinceMs = clock.monotonicMs()
      if (sinceMs - beganMs > timeoutMs) throw stillWritten(copy)
      copy.report({ type: 'waiting', key: copy.lastWrittenKey })
    } else if (askedMs - sinceMs >= quietMs) return
    await copy.source.pause(POLL_MS)
    await copy.target.mustOwn()
  }
}

/** Throws unless the target has the keys and values of the source, and no others. */
async function compare(
  { source, target, report }: Copy,
  machines: MachineLogs,
): Promise<LeasedKeys> {
  const { revision } = target.checkpoint
  const leased = new LeasedKeys()
  const total = await countKeys(source, { revision: BigInt(revision) })
  let keys = 0
  for await (const pairs of pairsOf({ source, target: target.side }, { revision })) {
    for (const pair of pairs) {
      if (!isStaged(pair)) {
        await target.mustOwn()
        throw changedByOthers(pair.key)
      }
      leased.add(pair.source!)
      machines.add(pair.source!)
    }
    keys += pairs.length
    report({ type: 'comparing', keys, total })
  }
  return leased
}

interface Attached {
  readonly grants: Grants
  /** This is undefined if the target stores deadlines. */
  readonly converted: DeadlineLeases | undefined
}

/** Compares both sides with their leases and deadlines. Returns the first key that differs. */
async function findDifference(
  { source, target }: Copy,
  attached: Attached,
): Promise<Uint8Array | undefined> {
  const { revision } = target.checkpoint
  for await (const pairs of pairsOf({ source, target: target.side }, { revision })) {
    // No key may be missing for its deadline while its lease is kept alive.
    const timeMs = attached.converted === undefined ? await clusterTimeMs(target.side) : 0
    const differing = pairs.find((pair) => !isSwitched(pair, { ...attached, timeMs }))
    if (differing !== undefined) return differing.key
  }
  return undefined
}

function isSwitched(
  pair: Pair,
  { grants, converted, timeMs }: Attached & { readonly timeMs: number },
): boolean {
  const { source, target } = pair
  if (source === undefined) return false
  const { lease, deadlineMs = 0 } = source
  // A target that cannot evict keeps a disposable key as an ordinary one.
  const disposable = converted === undefined ? (source.disposable ?? 0) : 0
  if (target?.deadlineMs === undefined) {
    if (disposable !== 0) return true
    return (deadlineMs !== 0 && deadlineMs <= timeMs) || (lease !== 0n && !grants.has(lease))
  }
  const wanted =
    converted === undefined || deadlineMs === 0
      ? { lease, deadlineMs }
      : { lease: converted.leaseOf(deadlineMs), deadlineMs: 0 }
  if (target.lease !== wanted.lease || target.deadlineMs !== wanted.deadlineMs) return false
  if (target.disposable !== disposable) return false
  return isCopied(pair) || isSameCounter(source, target)
}

export function changedByOthers(key: Uint8Array): RaftbaseError {
  return new RaftbaseError(
    'CONDITION_FAILED',
    `the key ${quoteKey(key)} of the target differs from the source, so another client has written to the target: stop that client, then add --overwrite to make the target equal to the source again`,
  )
}

function stillWritten({ lastWrittenKey: key }: Copy): RaftbaseError {
  const last = key === undefined ? '' : ` (last to the key ${quoteKey(key)})`
  return new RaftbaseError(
    'CONDITION_FAILED',
    `not switched, because clients still write to the source${last}: stop them, and run the command again`,
  )
}
