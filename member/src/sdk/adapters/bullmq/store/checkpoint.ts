// Copies the journal's rows to their own keys, and then deletes its entries. The state is the same
// after every step, so a program may stop anywhere. Each step is conditional on the key of the
// checkpoint, so a program that was overtaken cannot write old rows over newer ones.

import { Buffer } from 'node:buffer'
import type { KeyWrite } from '../../../index.ts'
import type { Host } from './host.ts'
import { RECEIPT_TTL_SECONDS, RECEIPTS } from './layout.ts'
import type { DirtyRow } from './section.ts'
import type { View } from './view.ts'

/** A step fits the default of -max-txn-ops. */
const STEP_WRITES_MAX = 120
const STEP_BYTES_MAX = 128 * 1024
const PARALLEL_STEPS_MAX = 4

/** Rejects with CONDITION_FAILED if another program has taken over. */
export async function writeCheckpoint(
  { kv, layout, call }: Host,
  view: View,
  write: (writes: readonly KeyWrite[]) => Promise<{ readonly revision: number }>,
): Promise<void> {
  const key = layout.checkpoint
  await view.readAll()
  const previous = await kv.get(key, call)
  const last = view.entries.at(-1)
  if (last === undefined) return
  const begunAt = Number(previous.value ?? 0)
  const truncation = view.entries.map((entry): KeyWrite => ({ type: 'delete', key: entry.key }))
  const value = Math.max(begunAt, last.position)
  let ifRevision: number = previous.revision
  // The rows are current only as long as no other checkpoint has covered their last entry.
  const guard: KeyWrite = { type: 'check', key: last.key, ifRevision: last.revision }
  const steps = stepsOf(rowWrites(layout.rows, view.dirtyRows, begunAt))
  for (const step of steps) {
    // The put also tells the other programs that the checkpoint is making progress.
    ifRevision = (await write([guard, { type: 'put', key, value, ifRevision }, ...step])).revision
    const isOwn: KeyWrite = { type: 'check', key, ifRevision }
    const next = Array.from({ length: PARALLEL_STEPS_MAX }, () => steps.next().value)
    await Promise.all(next.flatMap((more) => (more ? [write([guard, isOwn, ...more])] : [])))
  }
  for (const step of stepsOf(truncation)) await write([{ type: 'check', key, ifRevision }, ...step])
  view.truncate(last.key)
}

/** Deletions come first, because they make space for the puts. */
function* rowWrites(
  prefix: string,
  rows: readonly DirtyRow[],
  begunAt: number,
): Generator<KeyWrite> {
  for (const {
    write: [table, key, value],
    createdAt,
  } of rows) {
    // No checkpoint can have stored a row that was created after the last one began.
    if (value === null && createdAt <= begunAt)
      yield { type: 'delete', key: `${prefix}${table}/${key}` }
  }
  for (const {
    write: [table, key, value],
  } of rows) {
    if (value === null) continue
    const ttlSeconds = table === RECEIPTS ? RECEIPT_TTL_SECONDS : undefined
    yield {
      type: 'put',
      key: `${prefix}${table}/${key}`,
      value: Buffer.from(JSON.stringify(value)),
      ttlSeconds,
    }
  }
}

function* stepsOf(writes: Iterable<KeyWrite>): Generator<KeyWrite[], undefined> {
  let step: KeyWrite[] = []
  let stepBytes = 0
  for (const write of writes) {
    const bytes = write.key.length + (write.type === 'put' ? (write.value as Buffer).length : 0)
    if (
      step.length === STEP_WRITES_MAX ||
      (step.length > 0 && stepBytes + bytes > STEP_BYTES_MAX)
    ) {
      yield step
      step = []
      stepBytes = 0
    }
    step.push(write)
    stepBytes += bytes
  }
  yield step
}
