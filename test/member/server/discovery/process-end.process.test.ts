// A program with discovery ends as it would without raftbase, but only after the handover. Each
// program here is the only voter, and runs the lines that the test sends it.

import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { TestProcess } from '../../../support/test-process.ts'
import { BASE_PORT, LIBRARY, newSecret } from './platform.ts'

const PROGRAM = `
  require(${JSON.stringify(LIBRARY)}).openCluster().then((cluster) => {
    require('node:readline').createInterface(process.stdin).on('line', async (line) => {
      console.log('result', await eval(line))
    })
  })`
const STAYS = 'A second Ctrl-C ends it'

async function start(code: string, given: NodeJS.ProcessEnv = {}, launcher: string[] = []) {
  const host = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.${randomInt(1, 255)}`
  // Discovery takes a directory in memory for a disk that is not kept.
  const cwd = mkdtempSync('/dev/shm/raftbase-end-')
  const shared = { RAFTBASE_DISCOVER: host, RAFTBASE_SECRET: newSecret(), ...given }
  const own = { RAFTBASE_LISTEN_HOST: host, RAFTBASE_BASE_PORT: String(BASE_PORT) }
  const env = { PATH: process.env['PATH'], RAFTBASE_VOTERS: '1', ...shared, ...own }
  const [command, ...argv] = [...launcher, process.execPath, '-e', PROGRAM]
  const program = new TestProcess(command, argv, { cwd, env, detached: true })
  const { child, ended } = program
  onTestFinished(async () => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, 'SIGKILL')
    await ended
    rmSync(cwd, { recursive: true })
  })
  const count = (text: string): number => program.output.split(text).length - 1
  const prints = (text: string) => program.prints(text)
  const run = (line: string): void => void child.stdin!.write(`${line.replaceAll('\n', ';')}\n`)
  run(code)
  await prints('result')
  const successor = { ...shared, RAFTBASE_DISCOVER: host, RAFTBASE_CREATE: 'never' }
  return { child, ended, count, prints, run, successor }
}

describe.runIf(process.platform === 'linux')('the last copy', () => {
  test('finishes its cleanup, raises SIGINT again, and ends by it after the handover', async () => {
    const old = await start(`process.once('SIGINT', async () => {
        await cluster.close()
        process.kill(process.pid, 'SIGINT')
        console.log('raised')
      })
      cluster.kv.put('order', 'paid')`)
    old.child.kill('SIGINT')
    await old.prints('raised')
    const fresh = await start('0', old.successor)
    expect([await old.ended, old.count(STAYS)]).toEqual(['SIGINT', 1])
    fresh.run(`cluster.kv.get('order', { timeoutMs: 60_000 })`)
    await fresh.prints('paid')
  })

  test.for([
    ['in process.exit()', `process.on('SIGINT', () => process.exit())`],
    ['after close() [nightly]', `process.on('SIGINT', () => cluster.close())`],
    ['without a handler [nightly]', ''],
  ])('says why it stays, and a second Ctrl-C ends it %s', async ([, code]) => {
    const one = await start(`${code}; cluster.kv.put('order', 'paid')`)
    one.child.kill('SIGINT')
    await one.prints(STAYS)
    one.child.kill('SIGINT')
    expect([await one.ended, one.count(STAYS)]).toEqual(['SIGINT', 1])
  })

  test('crashes without staying, and without a garbage collection', async () => {
    const one = await start(`globalThis.gc = () => console.log('collected')`)
    one.run(`throw new Error('bad ' + 'request')`)
    expect(await one.ended).toBe(1)
    expect(['bad request', STAYS, 'collected', 'SIGTERM'].map(one.count)).toEqual([1, 0, 0, 0])
  })

  test('is warned at its start if npm runs it through a shell', async () => {
    const npm = ['npm', 'exec', '--offline', '--no-update-notifier', '-c']
    const script = '"$PROGRAM_NODE" -e "$PROGRAM"; exit'
    const launcher = ['sh', '-c', `exec ${npm.join(' ')} '${script}'`]
    const one = await start('0', { PROGRAM, PROGRAM_NODE: process.execPath }, launcher)
    await one.prints('SIGTERM')
    expect(one.count('RaftbaseWarning: this program was started through npm')).toBe(1)
  })
})
