// Runs kubectl and helm against this run's cluster, which KUBECONFIG names. The error of a failed
// command includes its output.

import { type CommandResult, runCommand } from '../../support/command.ts'
import { TestProcess } from '../../support/test-process.ts'

export interface KubectlOptions {
  readonly timeoutMs?: number
  /** The standard input, for `-f -`. */
  readonly input?: string
}

const TIMEOUT_MS = 30_000

/** Returns kubectl's output, and throws if its exit code is not 0. */
export async function kubectl(
  args: readonly string[],
  options: KubectlOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await tryKubectl(args, options)
  if (code !== 0) throw new Error(`kubectl ${args.join(' ')} ended with ${code}\n${stderr}`)
  return stdout
}

/** Runs a kubectl command that may fail. */
export function tryKubectl(
  args: readonly string[],
  { timeoutMs = TIMEOUT_MS, input }: KubectlOptions = {},
): Promise<CommandResult> {
  return runCommand('kubectl', args, { timeoutMs, ...(input === undefined ? {} : { input }) })
}

/** Returns an object, or undefined if it does not exist. */
export async function getObject<T>(
  namespace: string,
  kind: string,
  name: string,
): Promise<T | undefined> {
  const text = await kubectl([
    'get',
    kind,
    name,
    '--namespace',
    namespace,
    '--ignore-not-found',
    '--output',
    'json',
  ])
  return text === '' ? undefined : (JSON.parse(text) as T)
}

/** Returns every object of a kind with these labels (`a=b,c=d`; empty for all). */
export async function listObjects<T>(
  namespace: string,
  kind: string,
  labels = '',
): Promise<readonly T[]> {
  const text = await kubectl([
    'get',
    kind,
    '--namespace',
    namespace,
    '--selector',
    labels,
    '--output',
    'json',
  ])
  return (JSON.parse(text) as { items: readonly T[] }).items
}

/** Creates or updates what the manifests say. They are YAML or JSON. */
export async function apply(namespace: string, manifest: unknown): Promise<void> {
  const input = typeof manifest === 'string' ? manifest : JSON.stringify(manifest)
  await kubectl(['apply', '--namespace', namespace, '--filename', '-'], { input })
}

export async function helm(args: readonly string[], timeoutMs: number): Promise<string> {
  const { code, stdout, stderr } = await runCommand('helm', args, { timeoutMs })
  if (code !== 0) throw new Error(`helm ${args.join(' ')} ended with ${code}\n${stdout}\n${stderr}`)
  return stdout
}

/**
 * Watches an object, and prints one line for each state. `columns` is a JSONPath whose root is the
 * event.
 */
export function watchObject(watched: {
  readonly namespace: string
  readonly kind: string
  readonly name: string
  readonly columns: string
}): WatchedCommand {
  const { namespace, kind, name, columns } = watched
  // With a selector, the object need not exist yet.
  const object = ['get', kind, `--field-selector=metadata.name=${name}`, '--namespace', namespace]
  const output = ['--output', `jsonpath=${columns}{"\\n"}`]
  return new WatchedCommand([...object, '--watch', '--output-watch-events', ...output])
}

/**
 * Collects the lines of a long-running command, such as `kubectl get --watch`, with their arrival
 * times.
 */
export class WatchedCommand {
  readonly lines: { readonly atMs: number; readonly text: string }[] = []
  readonly #process: TestProcess

  constructor(args: readonly string[]) {
    this.#process = new TestProcess('kubectl', args, { stdio: ['ignore', 'pipe', 'inherit'] })
    this.#process.onLine('stdout', (text) => this.lines.push({ atMs: performance.now(), text }))
  }

  get hasEnded(): boolean {
    return this.#process.hasEnded
  }

  /** Resolves once the command has exited by itself and its last line has arrived. */
  async ends(): Promise<void> {
    await this.#process.ended
  }

  async stop(): Promise<void> {
    await this.#process.kill()
  }
}
