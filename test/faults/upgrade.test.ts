// From the released version to this one, member by member, while clients write: either version can follow and lead the other,
// a member can be taken back, and the released command line works with the new members (docs/testing.md, F55).

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { VERSION } from '../../member/src/version.ts'
import { EtcdClient, refusalOf } from '../etcd-api/support/etcd-client.ts'
import { runCommand } from '../support/command.ts'
import type { MemberProcess } from '../support/process-cluster.ts'
import { checkOutRelease, type Released } from '../support/released.ts'
import { FaultRun } from './support/fault-run.ts'

vi.setConfig({ testTimeout: 240_000 })

let released: Released | undefined

beforeAll(async () => {
  released = await checkOutRelease('0.1.0')
})
afterAll(() => released?.remove())

async function exchange(
  run: FaultRun,
  member: MemberProcess,
  { program, signal }: { program: string | undefined; signal: NodeJS.Signals },
): Promise<void> {
  await run.cluster.kill(member, signal)
  member.program = program
  run.cluster.start(member)
  await run.ready(member)
  await run.acknowledges(50)
}

/** Runs a command of the released version and returns what it printed; anything but success fails. */
async function command(program: string, run: FaultRun, args: readonly string[]): Promise<string> {
  const endpoints = run.members.map(({ api }) => api).join(',')
  const { code, stdout, stderr } = await runCommand(
    process.execPath,
    [program, ...args, ...(args.includes('verify') ? [] : ['--endpoints', endpoints])],
    { timeoutMs: 30_000 },
  )
  expect(`${args.join(' ')}: ${code} ${stderr}`).toBe(`${args.join(' ')}: 0 ${stderr}`)
  return stdout
}

test('0.1.0 is upgraded under writes, member by member, and its commands go on working', async ({
  skip,
}) => {
  if (released === undefined) skip('the released commit is not in this clone')
  const { program } = released!
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-upgrade-'))
  await FaultRun.scenario('F55 from 0.1.0', { members: 3, program }, async (run) => {
    const [n1, n2, n3] = run.members as [MemberProcess, MemberProcess, MemberProcess]
    await exchange(run, n1, { program: undefined, signal: 'SIGTERM' })
    await command(program, run, ['leader', 'transfer', 'n1'])
    await run.acknowledges(50)
    await exchange(run, n2, { program: undefined, signal: 'SIGKILL' })
    await exchange(run, n2, { program, signal: 'SIGTERM' })
    await exchange(run, n2, { program: undefined, signal: 'SIGTERM' })
    await exchange(run, n3, { program: undefined, signal: 'SIGKILL' })

    const listed = await command(program, run, ['member', 'list'])
    expect(listed.match(new RegExp(VERSION.replaceAll('.', '\\.'), 'g'))).toHaveLength(3)
    expect(await command(program, run, ['status'])).toMatch(/n1[^]*n2[^]*n3/)
    await command(program, run, ['leader', 'transfer', 'n2'])
    const file = join(directory, 'saved.snap')
    await command(program, run, ['snapshot', 'save', file])
    await command(program, run, ['snapshot', 'verify', file])
    const peerUrl = 'http://127.0.0.1:1'
    await command(program, run, ['member', 'add', 'n4', '--peer-urls', peerUrl])
    await command(program, run, ['member', 'remove', 'n4'])
    const client = new EtcdClient(`http://127.0.0.1:${n2.clientPort}`)
    onTestFinished(() => client.close())
    // Asked again where a busy machine costs the cluster its leader.
    const granting = () => expect.poll(() => refusalOf(client.grant({ TTL: 600n })))
    await granting().toMatch(/^9 etcdserver: not capable: .*`raftbase finalize`/)
    await command(program, run, ['finalize'])
    await granting().toBe('accepted')
    await run.acknowledges(50)
    // A member of 0.1.0 says nothing of disks, and nobody makes anything of that.
    for (const { output } of run.members) {
      expect(output).not.toMatch(/AWAITING_REPLACEMENT|WAL_CORRUPT|another disk/)
    }
  })
  await rm(directory, { recursive: true, force: true })
})
