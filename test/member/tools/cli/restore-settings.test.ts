// Every restore reads a member's settings from the member's own sources, so that the member which
// starts with them finds the cluster that it expects.

import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { DiskFileSystem } from '../../../../member/src/store/wal/disk.ts'
import { readMetadata, RESTORED_FILE } from '../../../../member/src/store/wal/metadata.ts'
import { sample, temporaryFolder } from '../../server/backup/support.ts'
import { command } from './support.ts'

const PEERS = { a: 'http://127.0.0.1:1', b: 'http://127.0.0.1:2' }
const SNAPSHOT = await sample(1)
const LIST = `a=${PEERS.a},b=${PEERS.b}`
const RESTORED = { name: 'b', token: 'orders', initialCluster: LIST }
const SETTINGS = {
  name: 'b',
  'peer-url': PEERS.b,
  'initial-cluster': LIST,
  'initial-cluster-token': 'orders',
}
const FLAGS = Object.entries(SETTINGS).map(([name, value]) => `--${name}=${value}`)

afterEach(() => void vi.unstubAllEnvs())

function setVariables(settings: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(settings)) {
    vi.stubEnv(`RAFTBASE_${name.toUpperCase().replaceAll('-', '_')}`, value)
  }
}

async function prepare(group = 'snapshot') {
  const folder = temporaryFolder()
  const [file, directory] = [join(folder, 'snap'), join(folder, 'my data')]
  writeFileSync(file, SNAPSHOT.bytes)
  setVariables({ 'data-dir': directory })
  return {
    directory,
    restore: (...flags: string[]) => command(group, 'restore', file, ...flags),
    identity: () => readMetadata(new DiskFileSystem(), directory, RESTORED_FILE),
    json: (content: object): string => {
      writeFileSync(join(folder, 'file.json'), JSON.stringify(content))
      return join(folder, 'file.json')
    },
  }
}

test.for(['snapshot', 'backup'])('%s restore reads the variables of a member', async (group) => {
  const { restore, identity } = await prepare(group)
  setVariables(SETTINGS)
  expect(await restore()).toMatchObject({ code: 0, stderr: expect.not.stringContaining('ignored') })
  expect(await identity()).toMatchObject(RESTORED)
})

test('flags win over variables, and variables over the -config file', async () => {
  const { restore, identity, json, directory } = await prepare()
  const file = json({ ...SETTINGS, name: 'a', 'initial-cluster-token': 'old', 'log-level': 'warn' })
  setVariables({ config: file, name: 'b', 'initial-cluster-token': 'older' })
  const { stdout } = await restore('--initial-cluster-token=orders')
  expect(await identity()).toMatchObject(RESTORED)
  expect(stdout).toContain(`-data-dir '${directory}' `)
})

test('the start command names the -config file, and keeps its listen address', async () => {
  const { restore, json, directory } = await prepare()
  const file = json({ ...SETTINGS, 'peer-url': 'http://0.0.0.0:2', 'advertise-peer-url': PEERS.b })
  const { stdout } = await restore('--config', file)
  expect(stdout).toContain(
    `Start it with: raftbase -config ${file} -name b -data-dir '${directory}' -initial-cluster-token orders `,
  )
})

test('a membership file gives the initial cluster and the token', async () => {
  const { restore, identity, json } = await prepare()
  const members = Object.entries(PEERS).map(([name, peerUrl], ordinal) => {
    return { name, peerUrl, ordinal, incarnation: 1, state: 'Voter' }
  })
  const document = { schema: 1, cluster: 'c', phase: 'Bootstrapping', epoch: 1, members }
  const file = json({ ...document, token: 'orders', initialCluster: LIST })
  setVariables({ 'membership-file': file, name: 'b', 'advertise-peer-url': PEERS.b })
  // A member refuses the -initial flags beside a membership file.
  expect((await restore()).stdout).toContain(`-peer-url ${PEERS.b} -membership-file ${file}\n`)
  expect(await identity()).toMatchObject(RESTORED)
})

test('a complete command line needs none of the files that the environment names', async () => {
  const { restore, identity, directory } = await prepare()
  setVariables({ config: join(directory, 'none'), 'membership-file': join(directory, 'none') })
  await restore(...FLAGS, `--data-dir=${directory}`, `--advertise-peer-url=${PEERS.b}`)
  expect(await identity()).toMatchObject(RESTORED)
})

test.for([
  [{ name: 'c' }, {}, /RAFTBASE_INITIAL_CLUSTER: couldn't find local name "c"/],
  [{ 'peer-url': PEERS.a }, {}, /RAFTBASE_PEER_URL: .* but RAFTBASE_INITIAL_CLUSTER has b=/],
  [{ 'peer-url': 'http://0.0.0.0:2' }, {}, /RAFTBASE_PEER_URL: listens on every address/],
  [{}, { 'inital-cluster': LIST }, /inital-cluster: is not a setting/],
] as const)(
  'a restore refuses the settings that a member refuses: %j',
  async ([variables, file, expected]) => {
    const { restore, json, directory } = await prepare()
    setVariables({ ...SETTINGS, ...variables })
    const stderr = expect.stringMatching(expected)
    expect(await restore('--config', json(file))).toMatchObject({ code: 2, stderr })
    expect(existsSync(directory)).toBe(false)
  },
)

test("a restore warns about etcd's variables, and etcdutl about those that it does not read", async () => {
  const { restore, directory } = await prepare()
  vi.stubEnv('ETCD_INITIAL_CLUSTER', LIST)
  expect((await restore()).stderr).toMatch(
    /ETCD_INITIAL_CLUSTER: ignored.*RAFTBASE_INITIAL_CLUSTER/,
  )
  const argv = ['snapshot', 'restore', join(directory, '../snap'), `--data-dir=${directory}2`]
  expect(await command('etcdutl', ...argv)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/ETCD_INITIAL_CLUSTER: ignored.*give --initial-cluster/),
  })
})

async function restored(...flags: string[]) {
  const { stdout, stderr } = await (await prepare()).restore(...flags, '--output=json')
  const { revision, clusterId, source } = JSON.parse(stdout)
  return { raise: revision - source.revision, clusterId, stderr }
}

test('each restore of one file has a higher revision and another ID, unless it is exact', async () => {
  const [first, second] = [await restored(), await restored('--mark-compacted')]
  expect(first.raise).toBeGreaterThan(8e12)
  expect(first.raise).toBeLessThan(1e14)
  expect(second.raise).toBeGreaterThan(first.raise)
  expect((await restored()).clusterId).not.toBe(first.clusterId)
  expect(await restored('--exact-revision')).toMatchObject({ raise: 0, stderr: '' })
})

test('the microsecond clock is chosen by a flag or a variable', async () => {
  expect((await restored('--revision-clock=microseconds')).raise).toBeGreaterThan(1e14)
  setVariables({ 'revision-clock': 'microseconds' })
  expect((await restored()).raise).toBeGreaterThan(1e14)
  expect((await restored('--exact-revision')).stderr).toContain('REVISION_CLOCK: ignored')
  const { restore } = await prepare()
  expect(await restore('--revision-clock=15')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('auto or microseconds'),
  })
})

test('several members are raised alike with -now, and are warned without it', async () => {
  setVariables(SETTINGS)
  const now = `--now=${new Date().toISOString()}`
  const b = await restored(now)
  expect(b.raise).toBeGreaterThan(8e12)
  expect(await restored(now, '--name=a', `--peer-url=${PEERS.a}`)).toEqual({ ...b, stderr: '' })
  expect(await restored()).toMatchObject({ raise: 0, stderr: expect.stringContaining('same -now') })
  expect((await restored('--now=2021-01-01T00:00Z')).stderr).toContain('over an hour')
  const { restore } = await prepare()
  expect((await restore(now, '--exact-revision')).stderr).toContain('-now: contradicts')
  expect((await restore('--now=1800000000')).stderr).toContain('-now: is a number')
})

test('a restore without the settings of a server says how to start a program', async () => {
  const { restore, directory } = await prepare()
  expect((await restore()).stdout).toContain(`instance with RAFTBASE_DATA_DIR='${directory}'`)
})
