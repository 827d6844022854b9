// Tests which initial cluster is derived from SRV records, and the errors when none can be.

import { expect, onTestFinished, test, vi } from 'vitest'
import { readCommandLine } from '../../../../member/src/tools/etcd-command/command-line.ts'
import { configure } from '../../../../member/src/tools/etcd-command/configure.ts'
import { type Dns, searchDomains } from '../../../../member/src/tools/etcd-command/dns.ts'
import type { Findings } from '../../../../member/src/tools/etcd-command/given.ts'

const RECORDS: Readonly<Record<string, readonly string[]>> = {
  '_etcd-server-ssl._tcp.test': ['B.test.', 'a.test'],
  '_etcd-server._tcp.test': ['a.test', '.'],
  '_etcd-server-ssl-others._tcp.test': ['b.test'],
  '_etcd-server-ssl-alone._tcp.test': ['a.test'],
  '_etcd-server-ssl-alone-failing._tcp.test': ['a.test'],
  '_etcd-server-ssl-two-failing._tcp.test': ['a.test', 'b.test'],
  '_etcd-server-ssl-twice._tcp.test': ['a.test', 'alias.test'],
}
const dns: Dns = {
  addresses: async (host) => ({ ok: true, value: [host === 'b.test' ? '127.0.0.2' : '127.0.0.1'] }),
  async targets(service) {
    const value = RECORDS[service]?.map((name) => ({ name, port: 2380 }))
    const reason = service.includes('-failing.') ? 'ESERVFAIL' : 'ENOTFOUND'
    return value === undefined ? { ok: false, reason } : { ok: true, value }
  },
  retryForMs: 0,
}

async function read(...flags: readonly string[]) {
  const urls = ['listen', 'initial-advertise'].map(
    (kind) => `--${kind}-peer-urls=https://127.0.0.1:2380`,
  )
  const line = readCommandLine([
    '--name=a',
    '--discovery-srv=test',
    '--peer-auto-tls',
    ...urls,
    ...flags,
  ])
  if (line.kind !== 'flags') throw new Error(JSON.stringify(line))
  const found: Findings = { notices: [], problems: [] }
  const place = { environment: {}, workingDirectory: '/nonexistent', dns }
  return { ...(await configure(line.given, place, found)), ...found }
}

test('an initial member finds its record by its address, and keeps its name', async () => {
  expect((await read()).config).toMatchObject({
    name: 'a',
    advertisePeerUrls: ['https://a.test:2380'],
    cluster: { discoveredAs: 'srv-2380-a.test' },
    initialCluster: [
      { name: 'srv-2380-a.test', peerUrls: ['https://a.test:2380'] },
      { name: 'srv-2380-b.test', peerUrls: ['https://b.test:2380'] },
    ],
  })
})

test.each([
  ['--discovery-srv-name=none', '_etcd-server-none._tcp.test (ENOTFOUND): add a record'],
  ['--discovery-srv-name=others', 'cannot find local etcd member in SRV records'],
  ['--discovery-srv-name=twice', 'several SRV records lead to this member'],
  ['--discovery-srv-name=alone-failing', '(ESERVFAIL), so https://a.test:2380 may not be the only'],
  ['--initial-cluster=a=https://127.0.0.1:2380', 'multiple discovery or bootstrap flags are set'],
])('%s is refused', async (flag, text) => {
  expect((await read(flag)).problems).toEqual([expect.stringContaining(text)])
})

test.each([
  ['alone', 1, 'the SRV records name no other member'],
  ['two-failing', 2, 'an SRV query failed, using the records of the other name'],
])('the records of %s give a cluster of %i and a warning', async (name, count, message) => {
  const { config, notices } = await read(`--discovery-srv-name=${name}`)
  expect(config?.initialCluster).toHaveLength(count)
  expect(notices).toContainEqual(expect.objectContaining({ message }))
})

test('a member that finds only itself queries again', async () => {
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(dns, 'retryForMs', 'get').mockReturnValue(600_000)
  const value = [{ name: 'a.test', port: 2380 }]
  vi.spyOn(dns, 'targets').mockResolvedValueOnce({ ok: true, value })
  expect((await read()).config?.initialCluster).toHaveLength(2)
})

test('a member that joins with a list makes no DNS query', async () => {
  const list = '--initial-cluster=a=https://127.0.0.1:2380'
  const { config } = await read(list, '--initial-cluster-state=existing')
  expect(config?.initialCluster).toHaveLength(1)
})

test('the last search line of resolv.conf counts', () => {
  expect(searchDomains('domain a\nsearch b.svc\tc . # d\noptions ndots:5\n')).toEqual([
    'b.svc',
    'c',
  ])
})
