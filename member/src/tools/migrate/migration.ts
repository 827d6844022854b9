// The façade of this module, which runs a migration from the first checks of both clusters to its
// end. All refusals come before the first write. The source is only read, except that a move
// fences it. docs/etcd/migrate.md describes the same for users.

import { equalBytes, prefixEnd } from '../../../../lib/bytes.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'
import { decodeOwner, decodeCheckpoint } from './bookkeeping.ts'
import { Copy, mustNotBeBehind } from './copy.ts'
import { mustHaveMovableDeadlines, storesDeadlines } from './deadlines.ts'
import { fencesOf } from './fence.ts'
import { isBookkeeping, MACHINE_PREFIX, mustBeCopyable, OWNER_KEY } from './keys.ts'
import { listLeases } from './leases.ts'
import { isSameCounter } from './machine-logs.ts'
import { RAISE_REVISION } from './methods.ts'
import { Move, type Moved, type Preparation } from './move.ts'
import { countKeys, currentRevision, pagesOf, pairsOf, readRange } from './pages.ts'
import type { Report } from './progress.ts'
import { Side, type SideAddress } from './side.ts'
import { changedByOthers, type Switched, switchOver } from './switch.ts'
import { type Bookkeeping, readBookkeeping, TakenOver, Target } from './target.ts'

export { quoteKey } from './keys.ts'
export type { Moved } from './move.ts'
export type { Progress } from './progress.ts'
export type { SideAddress } from './side.ts'
export type { Switched } from './switch.ts'
export { TakenOver } from './target.ts'

export interface MigrationOptions {
  readonly from: SideAddress
  readonly to: SideAddress
  /** If false, the copy follows the source until the signal aborts or another run takes over. */
  readonly switches: boolean
  /** If true, the switch fences the source instead of waiting for it, and users are copied too. */
  readonly moves?: boolean
  /** If true, keys that differ in the target of an unfinished copy may be replaced. */
  readonly overwrites: boolean
  /** How long the source must have had no write before the switch. */
  readonly quietMs: number
  /**
   * How long a cluster may be unreachable, and how long the switch waits for the writers to stop.
   */
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly report: Report
}

const FOLLOW_MS = 200
/** Raising an etcd's revision takes one write per revision. This many take well under a minute. */
const RAISING_WRITES_MAX = 100_000
/** A move back to etcd must make up for all writes since the move. Its clients do not wait. */
const MOVE_RAISING_WRITES_MAX = 10_000_000
const BUMP_AHEAD = 1_000_000_000
/** If two runs start at once, they retry their claims up to this many times. */
const CLAIMS_MAX = 5

/**
 * Resolves after the switch. Rejects with a RaftbaseError, such as TakenOver, or with the signal's
 * reason.
 */
export async function migrate(options: MigrationOptions): Promise<Switched | Moved> {
  const { timeoutMs, report, switches } = options
  // This aborts the requests that are still in flight when one has failed.
  const end = new AbortController()
  const shared = { timeoutMs, report, signal: AbortSignal.any([options.signal, end.signal]) }
  const source = new Side({ ...options.from, ...shared, name: 'source' })
  const side = new Side({ ...options.to, ...shared, name: 'target' })
  shared.signal.addEventListener('abort', () => {
    source.close()
    side.close()
  })
  try {
    if (options.moves === true) await awaitTargetIfFenced(source, side)
    await mustBeTwoClusters(source, side)
    await mustHaveCopyableKeys(source)
    await mustHaveMovableDeadlines(source, side)
    if (options.moves === true) return await move({ source, side, options })
    if (switches) {
      const earlier = await earlierSwitch(source, side)
      if (earlier !== undefined) return earlier
    }
    const copy = await claim({ source, side, options })
    return await (switches ? switchOver(copy, options.quietMs) : follow(copy))
  } finally {
    end.abort()
  }
}

async function move(claimed: Claim): Promise<Moved> {
  const { source, side, options } = claimed
  const end = new AbortController()
  const shared = { timeoutMs: options.timeoutMs, report: options.report, signal: end.signal }
  const steady = {
    source: new Side({ ...options.from, ...shared, name: 'source' }),
    target: new Side({ ...options.to, ...shared, name: 'target' }),
  }
  try {
    // A side waits for the whole timeout only after its first response.
    await Promise.all([currentRevision(steady.source), currentRevision(steady.target)])
    return await new Move({
      source,
      target: side,
      steady,
      canRaise: await servesRaise(side),
      report: options.report,
      claim: (preparation) => claim(claimed, preparation),
    }).run()
  } finally {
    end.abort()
    steady.source.close()
    steady.target.close()
  }
}

/** Only the target knows whether the run that left a fence has switched. */
async function awaitTargetIfFenced(source: Side, target: Side): Promise<void> {
  await countKeys(source)
  if ((await fencesOf(source)).length === 0) return
  target.bePatient()
  try {
    await countKeys(target)
  } catch (cause) {
    if (!(cause instanceof RaftbaseError)) throw cause
    const sentence = `${cause.message}. The source is fenced by an earlier run, and refuses writes: run the command again when the target answers. If the target is gone or never took a write, run "etcdctl alarm disarm" against the source instead`
    throw new RaftbaseError(cause.code, sentence, { cause })
  }
}

async function follow(copy: Copy): Promise<never> {
  for (;;) {
    await copy.catchUp()
    copy.report({ type: 'inStep', revision: copy.target.checkpoint.revision })
    await copy.source.pause(FOLLOW_MS)
    await copy.target.mustOwn()
  }
}

async function mustBeTwoClusters(source: Side, target: Side): Promise<void> {
  // The counts cover all keys, so that a user who may not read them all is refused here.
  await countKeys(source)
  await countKeys(target)
  if (source.clusterId !== target.clusterId) return
  throw new RaftbaseError(
    'INVALID_ARGUMENT',
    `--from and --to name the same cluster, ${source.clusterId}: give --to the client URLs of a new cluster, made with an --initial-cluster-token of its own`,
  )
}

async function mustHaveCopyableKeys(source: Side): Promise<void> {
  const machines = { key: MACHINE_PREFIX, rangeEnd: prefixEnd(MACHINE_PREFIX) }
  for (const query of [{ key: OWNER_KEY, rangeEnd: new Uint8Array(0) }, machines]) {
    for await (const page of pagesOf(source, query)) for (const kv of page) mustBeCopyable(kv)
  }
}

/** Detects a switch that was killed after its last write, before it could report success. */
async function earlierSwitch(source: Side, target: Side): Promise<Switched | undefined> {
  const { owner, revision: targetRevision } = await readBookkeeping(target)
  const sourceRevision = await currentRevision(source)
  if (owner !== undefined || targetRevision <= sourceRevision) return undefined
  const [keys, leases] = [await countKeys(target), (await listLeases(target)).length]
  if (keys + leases === 0 || !(await isCompacted(target, sourceRevision + 1))) return undefined
  const hasDeadlines = await storesDeadlines(target)
  for await (const pairs of pairsOf({ source, target }, { revision: sourceRevision })) {
    for (const { source: left, target: right } of pairs) {
      if (left === undefined || right === undefined) return undefined
      const isExpiryKept =
        hasDeadlines || left.deadlineMs === 0
          ? left.deadlineMs === right.deadlineMs && left.lease === right.lease
          : right.lease !== 0n
      if (!isExpiryKept) return undefined
      if (!isSameCounter(left, right) && !equalBytes(left.value, right.value)) return undefined
    }
  }
  return { keys, leases, sourceRevision, targetRevision }
}

async function isCompacted(side: Side, revision: number): Promise<boolean> {
  try {
    await readRange(side, { key: OWNER_KEY, revision: BigInt(revision) })
    return false
  } catch (error) {
    if (hasCode(error, 'REVISION_COMPACTED')) return true
    throw error
  }
}

interface Claim {
  readonly source: Side
  readonly side: Side
  readonly options: MigrationOptions
}

/** Makes this run the one that may write to the target. */
async function claim(claimed: Claim, preparation?: Preparation): Promise<Copy> {
  const { source, side, options } = claimed
  const { report } = options
  const canRaise = await servesRaise(side)
  const owner = { source: source.clusterId, run: randomId() }
  const target = new Target({ side, owner, canRaise, report })
  const copy = new Copy({ source, target, report, ignoresExpiry: options.switches })
  for (let attempt = 0; attempt < CLAIMS_MAX; attempt++) {
    const bookkeeping = await readBookkeeping(side)
    if (bookkeeping.owner === undefined) {
      const revision = await currentRevision(source)
      // A target at a higher revision has been switched to, so its data is the newer one.
      const overData = preparation?.isWayBack === true && bookkeeping.revision < revision
      if (!overData && !(await isNew(side))) continue
      if (!canRaise) mustBeWithinReach(side, revision, options)
      await preparation?.prepare()
      if (!(await target.maybeBegin({ stage: 'copy', revision }, { overData }))) continue
      report({ type: 'began', source: source.clusterId, target: side.clusterId })
      return copy
    }
    await mustBeResumable(claimed, { ...bookkeeping, owner: bookkeeping.owner })
    await preparation?.prepare()
    if (!(await target.maybeTakeOver(bookkeeping.owner))) continue
    report({ type: 'resumed', revision: target.checkpoint.revision })
    if (options.overwrites || target.checkpoint.stage === 'switch') await copy.startOver()
    return copy
  }
  throw new TakenOver()
}

async function servesRaise(target: Side): Promise<boolean> {
  try {
    await target.call(RAISE_REVISION, { revision: 0n })
    return true
  } catch (error) {
    if (hasCode(error, 'ROUTE_NOT_FOUND')) return false
    // A fenced target refuses the call, so it knows the method.
    if (hasCode(error, 'CLUSTER_CORRUPT')) return true
    throw error
  }
}

/**
 * True if the target is empty, and false if another run has just begun. Throws if it holds other
 * data.
 */
async function isNew(target: Side): Promise<boolean> {
  const [keys, leases] = [await countKeys(target), (await listLeases(target)).length]
  if (keys + leases === 0) return true
  if ((await readBookkeeping(target)).owner !== undefined) return false
  throw new RaftbaseError(
    'CONDITION_FAILED',
    `the target holds data (keys: ${keys}, leases: ${leases}) and no unfinished copy: give --to the client URLs of a new cluster. If a switch to this one has ended, nothing is left to do`,
  )
}

function mustBeWithinReach(
  target: Side,
  sourceRevision: number,
  { moves }: MigrationOptions,
): void {
  const writesMax = moves === true ? MOVE_RAISING_WRITES_MAX : RAISING_WRITES_MAX
  if (sourceRevision - target.revision <= writesMax) return
  throw new RaftbaseError(
    'CONDITION_FAILED',
    `the target is an etcd at revision ${target.revision}, too far below the source's ${sourceRevision} to be raised by writes: save the empty target with "etcdctl snapshot save empty.db", recreate each of its members with "etcdutl snapshot restore empty.db --bump-revision ${sourceRevision + BUMP_AHEAD} --mark-compacted", and run this command again`,
  )
}

async function mustBeResumable(
  { source, side, options }: Claim,
  bookkeeping: Bookkeeping & { readonly owner: KeyValue },
): Promise<void> {
  const begunFrom = decodeOwner(bookkeeping.owner.value).source
  if (begunFrom !== source.clusterId) {
    throw new RaftbaseError(
      'CLUSTER_MISMATCH',
      `the target holds an unfinished copy of the cluster ${begunFrom}, and --from names ${source.clusterId}: give --from the first one, or --to a new cluster`,
    )
  }
  const checkpoint = decodeCheckpoint(bookkeeping.checkpoint?.value)
  if (options.overwrites) return
  mustNotBeBehind(await currentRevision(source), checkpoint)
  // Every write of a copy updates the checkpoint, so a newer key was written by another client.
  const movedAt = bookkeeping.checkpoint!.modRevision
  if (bookkeeping.revision === movedAt) return
  for await (const page of pagesOf(side, { keysOnly: true })) {
    const newer = page.filter(
      ({ key, modRevision }) => modRevision > movedAt && !isBookkeeping(key),
    )
    if (newer.length === 0) continue
    // An earlier run is still copying and has updated the checkpoint since. The switch compares all
    // keys anyway.
    if ((await readBookkeeping(side)).checkpoint?.modRevision !== movedAt) return
    throw changedByOthers(newer[0]!.key)
  }
}
