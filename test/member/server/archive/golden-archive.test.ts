// An encrypted archive of the first format, which every later version must restore. Its files are
// never regenerated: a new format gets its own archive beside this one.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { listTimelines } from '../../../../member/src/server/archive/listing.ts'
import { loadPoint } from '../../../../member/src/server/archive/replay.ts'
import { verifyTimeline } from '../../../../member/src/server/archive/verify.ts'
import { replayOptions } from '../../../support/memory-archive.ts'
import { atRevision, atTime, LATEST } from './archive-rig.ts'
import { openArchive } from './storage/support.ts'

const GOLDEN = join(import.meta.dirname, 'testdata/format-1')
const START_MS = Date.UTC(2030, 0, 1)
/** The first base has revision 2. Then come a merged file, log files and a second base. */
const WRITES = [
  { revision: 2, afterMs: 0, user: 'root', keys: { a: '1' } },
  { revision: 3, afterMs: 1010, user: 'alice', keys: { a: '1', b: '2' } },
  { revision: 4, afterMs: 2010, user: 'root', keys: { a: '3', b: '2' } },
  { revision: 5, afterMs: 3010, user: 'alice', keys: { a: '3' } },
]

async function open() {
  const { store, keys } = await openArchive(GOLDEN, `--encryption-key-file=${GOLDEN}/test-key.txt`)
  return { ...replayOptions(store), keys }
}

test.for(WRITES)('revision $revision has its keys, time and writer', async (write) => {
  const { revision, afterMs, user, keys } = write
  const timeMs = START_MS + afterMs
  for (const point of [atRevision(revision), atTime(timeMs + 900), LATEST]) {
    const { store, revisions } = (await loadPoint({ ...(await open()), point })).stateMachine
    const valueOf = (key: string): string | undefined => {
      const found = store.get(Buffer.from(key), revision)
      return found && Buffer.from(found.value).toString()
    }
    expect(store.revision).toBe(point === LATEST ? 5 : revision)
    expect({ a: valueOf('a'), b: valueOf('b') }).toEqual(keys)
    expect(revisions.describe(revision)).toEqual({ timeMs, user })
  }
})

test('the log leads from the first base to the state of the second', async () => {
  const options = await open()
  const [timeline] = await listTimelines(options.store)
  expect(timeline!.windows[0]!.bases).toHaveLength(2)
  await verifyTimeline(options, timeline!)
})
