// A user's project for the tests of one file: a folder with the tarball installed and the programs
// of programs/ copied in.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterAll, beforeAll, onTestFinished } from 'vitest'
import { ENTRIES } from '../../../member/package/entries.ts'
import { freePorts } from '../../support/free-ports.ts'
import { TestProcess } from '../../support/test-process.ts'
import { TARBALL } from './tarball.ts'

const INSTALL_MS = 600_000

export const MANIFEST = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../package.json'), 'utf8'),
) as Record<'devDependencies' | 'peerDependencies', Record<string, string>>

/** These load in a project without any library. Socket.IO's adapter extends a class of its own. */
export const STANDALONE_ENTRIES = ENTRIES.filter(({ name }) => name !== 'raftbase/socket.io')

export const SERVED = { status: 0, output: 'served\n' }
export const MARK_EXTERNAL = /^CONFIG_INVALID: .*mark raftbase as external.*\n$/

/** This program uses interfaces, which lack the index signature that a JSON type would demand. */
export const TYPED_PROGRAM = `
  import { type Cluster, type MachineDefinition, RaftbaseError, startMember } from 'raftbase'
  import { simulateMachine } from 'raftbase/simulator'
  import { applyCommand, startTestCluster } from 'raftbase/testing'
  interface Order { count: number; note?: string }
  interface Stock { left: number; orders: Order[] }
  const stock: MachineDefinition<Stock, Order, number> = {
    name: 'stock',
    version: 1,
    initial: () => ({ left: 9, orders: [] }),
    apply: (state, order) => (state.left -= order.count),
    snapshot: (state) => state,
    restore: (saved) => saved as unknown as Stock,
  }
  export async function buy(order: Order): Promise<number> {
    const cluster: Cluster = await startMember({ dataDir: 'data' })
    await cluster.kv.put('order', order)
    await simulateMachine(stock, { seed: 1, command: () => order })
    const machine = await cluster.machine(stock)
    // @ts-expect-error
    await machine.propose({ count: 'one' })
    return machine.propose(order)
  }
  export const left: number = applyCommand(stock, { count: 1 }).state.left
  export const throwaway: Promise<Cluster> = startTestCluster({ members: 3 })
  export const isOurs = (error: unknown) => error instanceof RaftbaseError
`

type Argv = readonly [string, ...string[]]

export class Project {
  folder = ''

  /** Registers the hooks that install and remove the project. `manifest` is its package.json. */
  constructor(manifest: object = {}) {
    beforeAll(() => {
      this.folder = mkdtempSync(join(tmpdir(), 'raftbase-project-'))
      this.write('package.json', JSON.stringify({ private: true, ...manifest }))
      cpSync(join(import.meta.dirname, 'programs'), this.folder, { recursive: true })
      const argv = ['install', '--prefer-offline', '--no-audit', '--no-fund', TARBALL]
      execFileSync('npm', argv, { cwd: this.folder })
    }, INSTALL_MS)
    afterAll(() => rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 }))
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text)
  }

  /** The process sees only the given variables, and it ends with the test. */
  start([command, ...argv]: Argv, variables = {}): TestProcess {
    const PATH = [join(this.folder, 'node_modules/.bin'), process.env.PATH].join(delimiter)
    const env = { PATH, HOME: this.folder, NO_COLOR: '1', ...variables }
    const started = new TestProcess(command, argv, {
      cwd: this.folder,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    onTestFinished(async () => {
      if (started.child.kill()) await once(started.child, 'exit')
    })
    return started
  }

  async run(argv: Argv, variables = {}): Promise<{ status: number | null; output: string }> {
    const started = this.start(argv, variables)
    await started.ended
    return { status: started.child.exitCode, output: started.output }
  }
}

export async function portsFor(memberCount: number): Promise<string[]> {
  return (await freePorts(3 * memberCount)).map(String)
}
