// Tests the programs in examples/ as a user who copies them would: installed with the tarball,
// type-checked and run. `make test-package` builds the tarball and passes its path.

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { MEMBER_ARGS_VARIABLE } from '../../../lib/contracts/application.ts'
import { connect } from '../../../member/src/sdk/index.ts'
import { VERSION } from '../../../member/src/version.ts'
import { freePorts } from '../../support/free-ports.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { TestProcess } from '../../support/test-process.ts'
import { TARBALL } from './tarball.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NAMES = ['chat', 'counter', 'job-queue', 'live-configuration', 'scheduler']

let folder = ''

interface Program extends TestProcess {
  readonly lines: string[]
}

/** Starts an example, which is killed when the test ends. */
function run(example: string, argv: readonly string[], environment = {}): Program {
  const cwd = join(folder, example)
  const env = { ...process.env, ...environment }
  const program = killAfterTest(TestProcess.node(argv, { cwd, env }))
  const lines: string[] = []
  program.onLine('stdout', (line) => lines.push(line))
  program.onLine('stderr', (line) => lines.push(line))
  return Object.assign(program, { lines })
}

/** Returns an expression for scheduler.ts that picks the port of its member. */
const ofMember = (ports: number[]) => `[${ports.join()}][Object.keys(PORTS).indexOf(name)]`

/**
 * Replaces the example's nine ports with free ones. It names three ports and derives two more from
 * each.
 */
async function moveSchedulerPorts(): Promise<void> {
  const path = join(folder, 'scheduler/scheduler.ts')
  const [peer, client, api] = [await freePorts(3), await freePorts(3), await freePorts(3)]
  const text = readFileSync(path, 'utf8')
    .replaceAll(/\b400([123])\b/g, (_, number: string) => String(peer[Number(number) - 1]))
    .replace('port + 100', ofMember(client))
    .replace('port + 200', ofMember(api))
  writeFileSync(path, text)
}

async function startCluster(): Promise<string> {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader()
  return `http://127.0.0.1:${cluster.members[0]!.clientPort}`
}

describe('the examples', () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raftbase-examples-'))
    for (const name of NAMES) {
      cpSync(join(ROOT, 'examples', name), join(folder, name), { recursive: true })
      const manifest = join(folder, name, 'package.json')
      const text = readFileSync(manifest, 'utf8')
      writeFileSync(manifest, text.replace(`"^${VERSION}"`, JSON.stringify(`file:${TARBALL}`)))
    }
    writeFileSync(
      join(folder, 'package.json'),
      JSON.stringify({ private: true, workspaces: NAMES }),
    )
    const flags = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--silent']
    execFileSync('npm', flags, { cwd: folder })
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))

  test('fit the types of the package', () => {
    const flags = ['--strict', '--noEmit', '--target', 'es2024', '--module', 'nodenext']
    const libraries = ['--lib', 'es2024,esnext.disposable', '--skipLibCheck']
    const roots = ['--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node']
    const files = [
      'chat/server.ts',
      'counter/counter.ts',
      'job-queue/main.ts',
      'job-queue/queue.test.ts',
      'live-configuration/follow.ts',
      'scheduler/scheduler.ts',
    ]
    const compiler = join(ROOT, 'node_modules/.bin/tsc')
    const argv = [...flags, ...libraries, ...roots, '--allowImportingTsExtensions', ...files]
    expect(execFileSync(compiler, argv, { cwd: folder, encoding: 'utf8' })).toBe('')
  })

  test('the counter keeps its value across runs', async () => {
    const path = join(folder, 'counter/counter.ts')
    const [client, peer, api] = await freePorts(3)
    const ports = `clientUrl: 'http://127.0.0.1:${client}', peerUrl: 'http://127.0.0.1:${peer}', apiAddr: '127.0.0.1:${api}'`
    const text = readFileSync(path, 'utf8')
    writeFileSync(path, text.replace("dataDir: './data'", `dataDir: './data', ${ports}`))
    for (const [add, sum] of [
      ['5', '5'],
      ['2', '7'],
    ] as const) {
      const { ended, lines } = run('counter', ['counter.ts', add])
      await ended
      expect(lines).toEqual([sum])
    }
  })

  test('the job queue passes its own simulation', async () => {
    const { ended, lines } = run('job-queue', ['queue.test.ts'])
    expect({ exitCode: await ended, lines }).toMatchObject({ exitCode: 0 })
  })

  test('the configuration is printed whenever it changes', async () => {
    const endpoint = await startCluster()
    using cluster = connect({ endpoints: endpoint })
    await cluster.kv.put('config/limit', '42')
    const { lines } = run('live-configuration', ['follow.ts'], { ENDPOINTS: endpoint })
    await expect.poll(() => lines).toEqual(["{ 'config/limit': '42' }"])
    await cluster.kv.delete('config/limit')
    await expect.poll(() => lines.at(-1)).toBe('{}')
  })

  test('a login to the chat outlives a restart', async () => {
    const [port, client, peer, api] = await freePorts(4)
    const url = `http://127.0.0.1:${port}`
    const member = [
      `-client-url=http://127.0.0.1:${client}`,
      `-peer-url=http://127.0.0.1:${peer}`,
      `-api-addr=127.0.0.1:${api}`,
      '-data-dir=data',
    ]
    const variables = { [MEMBER_ARGS_VARIABLE]: JSON.stringify(member), HOST: '127.0.0.1' }
    const start = async (): Promise<Program> => {
      const chat = run('chat', ['server.ts'], { ...variables, PORT: String(port) })
      await chat.prints(`process ${chat.child.pid} listens on ${url}\n`)
      return chat
    }
    const first = await start()
    const login = await fetch(`${url}/login`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ user: 'ada', password: 'correct horse' }),
    })
    expect(await first.stop()).toBe(0)
    await start()
    const headers = { cookie: login.headers.getSetCookie().join() }
    expect(await (await fetch(`${url}/stats`, { headers })).json()).toMatchObject({ accounts: 1 })
  })

  test('one of three schedulers runs the jobs, and another takes over when it is killed', async () => {
    await moveSchedulerPorts()
    const programs = ['n1', 'n2', 'n3'].map((name) => run('scheduler', ['scheduler.ts', name]))
    const runs = (): readonly string[] => programs.flatMap(({ lines }) => lines)
    await expect.poll(() => runs().length).toBeGreaterThan(1)
    const working = programs.filter(({ lines }) => lines.length > 0)
    expect(working).toHaveLength(1)
    working[0]!.child.kill('SIGKILL')
    const others = programs.filter((program) => program !== working[0])
    await expect.poll(() => others.flatMap(({ lines }) => lines).length).toBeGreaterThan(1)
    const numbers = runs().map((line) => Number(/run (\d+)$/.exec(line)?.[1]))
    expect(numbers.toSorted((a, b) => a - b)).toEqual(numbers.map((_, i) => i + 1))
  })
})
