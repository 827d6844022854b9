// Runs a migration in this process and disturbs it at chosen moments: it is interrupted at each
// step, loses responses, races with another run, and meets writers that did not stop.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { type Progress, TakenOver } from '../../../../member/src/tools/migrate/migration.ts'
import { text } from '../../../system/etcd-api/support/etcd-client.ts'
import {
  at,
  expectSwitched,
  fill,
  keysOf,
  type Kind,
  OTHER,
  revisionOf,
  run,
  type Server,
  startBoth,
  TEST_MS,
} from './support.ts'

const LEASE = 0x77n

async function breakOffAt(type: Progress['type'], source: Server, target: Server): Promise<void> {
  const stop = new AbortController()
  const options = { signal: stop.signal, ...at(type, () => stop.abort(new Error('broken off'))) }
  await expect(run(source, target, options)).rejects.toThrow('broken off')
}

/** Posts synchronously, so that the migration stalls until the server has responded. */
function postNow({ url }: Server, path: string, body: object): void {
  const script =
    'if (!(await fetch(process.argv[1], { method: "POST", body: process.argv[2] })).ok) process.exit(1)'
  execFileSync(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    `${url}/v3/${path}`,
    JSON.stringify(body),
  ])
}

function putNow(server: Server, key: string): void {
  postNow(server, 'kv/put', { key: btoa(key), value: btoa('late') })
}

async function seeded(from: Kind, to: Kind): Promise<readonly [Server, Server]> {
  const [source, target] = await startBoth(from, to)
  await fill(source, 600)
  await source.client.grant({ ID: LEASE, TTL: 900n })
  await source.client.put({ key: 'leased', value: 'mine', lease: LEASE })
  return [source, target]
}

/**
 * Cuts the connection instead of every second response to a transaction that updates or removes the
 * checkpoint.
 */
async function losingAnswers({ url }: Server) {
  const lost = { count: 0, url: '' }
  let writeCount = 0
  const proxy = createServer((client) => {
    const server = connect(Number(new URL(url).port), '127.0.0.1')
    let isDoomed = false
    client.on('data', (chunk: Buffer) => {
      if (chunk.includes('"write":')) isDoomed ||= writeCount++ % 2 === 0
      server.write(chunk)
    })
    server.on('data', (chunk: Buffer) => {
      if (!isDoomed) client.write(chunk)
      // Shorter chunks are settings, pings and window updates.
      else if (chunk.length > 40 && !client.destroyed) {
        lost.count++
        client.destroy()
      }
    })
    for (const [one, other] of [
      [client, server],
      [server, client],
    ] as const) {
      one.on('error', () => other.destroy()).on('close', () => other.destroy())
    }
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  onTestFinished(() => void proxy.close())
  lost.url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  return lost
}

test(
  'a copy that is interrupted at each step and loses responses writes each key once',
  async () => {
    const [source, target] = await seeded(OTHER, 'raftbase')
    await breakOffAt('copying', source, target)
    const copied = (await keysOf(target)).length
    expect(copied).toBeGreaterThan(2)
    expect(copied).toBeLessThan(600)
    const lost = await losingAnswers(target)
    for (const step of ['waiting', 'comparing', 'leasing'] as const)
      await breakOffAt(step, source, { ...target, url: lost.url })
    const switched = await run(source, lost)
    expect(lost.count).toBeGreaterThan(4)
    await expectSwitched(source, target)
    const rewritten = (await keysOf(target)).filter(({ version }) => version > 1)
    expect(rewritten.map(({ key }) => text(key))).toEqual(['leased'])
    // This is the situation after a kill between the last write and the report of success.
    expect(await run(source, target)).toEqual(switched)
  },
  TEST_MS,
)

test(
  'a compaction during the first copy loses no change, whether or not its key was already copied',
  async () => {
    const [source, target] = await seeded(OTHER, 'raftbase')
    await breakOffAt('copying', source, target)
    await source.client.delete({ key: 'key/00001' })
    await source.client.put({ key: 'key/00002', value: 'new' })
    await source.client.delete({ key: 'key/00599' })
    await source.client.compact(await revisionOf(source))
    await run(source, target)
    await expectSwitched(source, target)
  },
  TEST_MS,
)

test(
  'of three concurrent copies the last one switches, and the others report that it took over',
  async () => {
    const [source, target] = await seeded('raftbase', OTHER)
    const begun = Promise.withResolvers<void>()
    let beginCount = 0
    const report = ({ type }: Progress): void => {
      if ((type === 'began' || type === 'resumed') && ++beginCount === 2) begun.resolve()
    }
    const followers = Promise.allSettled(
      [1, 2].map(() => run(source, target, { switches: false, report })),
    )
    await Promise.race([begun.promise, followers])
    await run(source, target)
    const takenOver = { status: 'rejected', reason: expect.any(TakenOver) }
    expect(await followers).toEqual([takenOver, takenOver])
    await expectSwitched(source, target)
  },
  TEST_MS,
)

test(
  'a write during the switch stops it, and the next switch restores keys that expired in the target',
  async () => {
    const [source, target] = await seeded('raftbase', OTHER)
    const late = run(
      source,
      target,
      at('leasing', () => putNow(source, 'late')),
    )
    await expect(late).rejects.toThrow('clients still write to the source (last to the key "late")')
    await target.client.revoke(LEASE)
    await run(source, target)
    await expectSwitched(source, target)
  },
  TEST_MS,
)

test(
  'a lease that ends in the source during the switch does not stop it, and its keys are gone',
  async () => {
    const [source, target] = await seeded(OTHER, 'raftbase')
    const revoke = (): void => postNow(source, 'lease/revoke', { ID: `${LEASE}` })
    await run(source, target, at('leasing', revoke))
    expect((await target.client.range({ key: 'leased' })).kvs).toEqual([])
    expect(await revisionOf(target)).toBeGreaterThan(await revisionOf(source))
  },
  TEST_MS,
)

test(
  "another client's write to the target stops the switch, and is undone only with --overwrite",
  async () => {
    const [source, target] = await seeded(OTHER, 'raftbase')
    const refusal = /the key "key\/00007" of the target differs from the source.*--overwrite/
    await expect(
      run(
        source,
        target,
        at('waiting', () => putNow(target, 'key/00007')),
      ),
    ).rejects.toThrow(refusal)
    const revision = await revisionOf(target)
    await expect(run(source, target)).rejects.toThrow(refusal)
    expect(await revisionOf(target)).toBe(revision)
    await target.client.put({ key: 'stray' })
    await run(source, target, { overwrites: true })
    await expectSwitched(source, target)
  },
  TEST_MS,
)

test(
  'a revision that is larger than a message and than a transaction arrives completely',
  async () => {
    const [source, target] = await seeded(OTHER, 'raftbase')
    const value = new Uint8Array(1024 * 1024)
    for (const key of ['key/00000', 'key/00200', 'key/00400'])
      await source.client.put({ key, value })
    await breakOffAt('waiting', source, target)
    await source.client.delete({ key: 'key/', rangeEnd: 'key0' })
    await run(source, target)
    await expectSwitched(source, target)
  },
  TEST_MS,
)

test(
  'a write to the target after the comparison stops the switch too',
  async () => {
    const [source, target] = await seeded('raftbase', OTHER)
    const late = at('leasing', () => putNow(target, 'key/00007'))
    await expect(run(source, target, late)).rejects.toThrow('has written to the target during')
    await run(source, target)
    await expectSwitched(source, target)
  },
  TEST_MS,
)
