// Runs the commands of the documentation unchanged, in their own network namespace, so that their
// ports are free and they reach no other process.

import { spawnSync } from 'node:child_process'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { TestProcess } from './test-process.ts'
import { hasPrograms, unavailable } from './tools.ts'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** A line that follows the output of each step. */
export const MARK = '@@@@'

/** The fenced blocks below a heading of a document. */
export function blocksOf(text: string, heading: string): readonly string[] {
  const start = text.indexOf(`\n## ${heading}\n`)
  if (start === -1) throw new Error(`no section ${heading}`)
  const end = text.indexOf('\n## ', start + 1)
  const section = text.slice(start, end === -1 ? undefined : end)
  return [...section.matchAll(/^```(?:sh)?\n(.*?)^```$/gms)].map((match) => match[1]!)
}

export interface Example {
  readonly command: string
  /** The output that the document shows, or undefined if it shows none. */
  readonly answer: string | undefined
}

/** Every fenced block of a document, in order. */
export function fencedBlocks(
  text: string,
): readonly { readonly language: string; readonly text: string }[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map((match) => {
    return { language: match[1]!, text: match[2]! }
  })
}

/** The lines of a block that begin with `$ `, with what is printed below each. */
export function examplesIn(block: string): readonly Example[] {
  const joined = block.replaceAll(/ \\\n +(?=-d)/g, ' ')
  return joined.split(/^\$ /m).flatMap((part) => {
    const [command, ...rest] = part.split('\n')
    if (command === undefined || command === '') return []
    const answer = rest.join('\n').trim()
    return [{ command, answer: answer === '' ? undefined : answer }]
  })
}

/** The `$ curl` lines of a document with what is printed below each. */
export function examplesOf(text: string): readonly Example[] {
  return fencedBlocks(text)
    .filter((block) => block.language === '' && block.text.startsWith('$ '))
    .flatMap((block) => examplesIn(block.text))
}

/**
 * Returns a script that starts the example's members in the background, and waits until there is a
 * leader and all members are reachable.
 */
export function clusterScript(example: string): string {
  const commands = example.replaceAll('\\\n', ' ').trim().split('\n')
  const started = commands.map((command) =>
    command.startsWith('raftbase')
      ? `${command} >"$LOGS/$((n += 1)).log" 2>&1 & members="$members $!"`
      : command,
  )
  return `
    ip link set lo up
    n=0 members=
    ${started.join('\n    ')}
    trap 'kill $members; wait' EXIT
    # Asked again and again, so without jq, which is slow to start.
    leads() {
      local nodes=$(curl -s localhost:$1/cluster/nodes)
      [[ $nodes == *'"status":"leader"'* && $nodes != *'"status":"unreachable"'* ]]
    }
    for port in 8080 8081 8082; do until leads $port; do sleep 0.05; done; done
    # n1 leads, as in the documents: whoever does hands over to it.
    n1_leads() {
      until [[ $(curl -s localhost:8080/v1/status) == *'"role":"leader"'* ]]; do
        for port in 8081 8082; do
          curl -s -o /dev/null -X POST -H 'content-type: application/json' -d '{"target":"n1"}' localhost:$port/cluster/leader
        done
        sleep 0.05
      done
    }
  `
}

/** Runs the script in a namespace; returns what each step printed. */
export async function runInNamespace(
  script: string,
  { directory, timeoutMs }: { readonly directory: string; readonly timeoutMs: number },
): Promise<readonly string[]> {
  const shell = new TestProcess('unshare', ['-n', 'bash', '-c', script], {
    cwd: directory,
    env: {
      ...process.env,
      LOGS: directory,
      PATH: `${join(ROOT, 'node_modules/.bin')}${delimiter}${dirname(process.execPath)}${delimiter}${process.env.PATH}`,
    },
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: timeoutMs,
  })
  return (await shell.result()).stdout.split(`${MARK}\n`)
}

/**
 * Replaces IDs of 16 hex digits with a placeholder, because they differ from cluster to cluster.
 */
export function withoutIds(text: string): string {
  return text.replaceAll(/"[0-9a-f]{16}"/g, '"ID"').trim()
}

/** The documents' commands use fixed ports, so they run in a network namespace of their own. */
export function canRunDocument(what: string): boolean {
  if (!hasPrograms(what, 'curl', 'jq', 'unshare', 'ip')) return false
  const { status } = spawnSync('unshare', ['-n', 'ip', 'link', 'set', 'lo', 'up'])
  return status === 0 || unavailable(what, 'run as root on Linux, to create a network namespace')
}
