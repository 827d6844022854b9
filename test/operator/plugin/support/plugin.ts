// Installs the bundled plugin in a directory on PATH, and calls it through kubectl as users do.

import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { buildPlugin } from '../../../../operator/plugin/build.ts'
import { type CommandResult, runCommand } from '../../../support/command.ts'
import { QUICK_GO } from '../../../support/quick-go.ts'
import { TestProcess } from '../../../support/test-process.ts'

const TIMEOUT_MS = 180_000

interface RunOptions {
  readonly input?: string
  readonly env?: Readonly<Record<string, string>>
}

/** Use the array form for arguments that contain spaces. */
type Arguments = string | readonly string[]

export class Plugin {
  readonly folder: string
  readonly env: Readonly<Record<string, string>>

  private constructor(folder: string, env: Readonly<Record<string, string>>) {
    this.folder = folder
    const path = [folder, dirname(process.execPath), env['PATH'] ?? process.env['PATH']]
    this.env = { ...QUICK_GO, ...env, PATH: path.join(delimiter), TMPDIR: join(folder, 'tmp') }
  }

  static async build(env: Readonly<Record<string, string>> = {}): Promise<Plugin> {
    const folder = await mkdtemp(join(tmpdir(), 'raftbase-plugin-'))
    await buildPlugin(folder, 'https://example.org/releases/')
    await mkdir(join(folder, 'tmp'))
    return new Plugin(folder, env)
  }

  run(args: Arguments, { input = '', env }: RunOptions = {}): Promise<CommandResult> {
    const options = { timeoutMs: TIMEOUT_MS, cwd: this.folder, input }
    return runCommand('kubectl', wordsOf(args), { ...options, env: { ...this.env, ...env } })
  }

  /** Returns the command's output, and throws if it fails. */
  async must(args: Arguments, options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(args, options)
    if (code !== 0)
      throw new Error(`${wordsOf(args).join(' ')} ended with ${code}\n${stdout}${stderr}`)
    return stdout
  }

  start(args: Arguments, env: RunOptions['env'] = {}): Running {
    return new Running('kubectl', wordsOf(args), { ...this.env, ...env })
  }

  /** Starts the plugin in a terminal provided by `script` from util-linux. */
  startInTerminal(args: string, env: RunOptions['env'] = {}): Running {
    const command = ['--quiet', '--return', '--command', `kubectl raftbase ${args}`, '/dev/null']
    return new Running('script', command, { ...this.env, TERM: 'xterm', ...env })
  }

  async remove(): Promise<void> {
    await rm(this.folder, { recursive: true, force: true })
  }
}

export class Running extends TestProcess {
  constructor(program: string, args: readonly string[], env: Readonly<Record<string, string>>) {
    super(program, args, { env: { ...process.env, ...env } })
  }

  type(text: string): void {
    this.child.stdin!.write(text)
  }

  printsMatch(pattern: RegExp): Promise<RegExpExecArray> {
    const probe = () => pattern.exec(this.stdout) ?? undefined
    return this.until(`it prints ${pattern}`, probe, TIMEOUT_MS / 2)
  }
}

function wordsOf(args: Arguments): string[] {
  return ['raftbase', ...(typeof args === 'string' ? args.split(' ') : args)]
}
