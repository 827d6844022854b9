// What a kubeconfig says, or why it cannot be understood, in words that name the line and the cure. Nothing of its text comes back
// in a refusal: it has passwords and tokens in it.

import { delimiter } from 'node:path'
import { readTextFile, UnreadableFile } from '../../../lib/text-file.ts'

const KUBECONFIG_BYTES_MAX = 16 * 1024 * 1024

interface Named {
  readonly name?: unknown
}

/** The parts that the Kubernetes client does not read, or reads without a word where they are wrong. */
export interface KubeconfigContent {
  readonly 'current-context'?: unknown
  readonly contexts?: readonly (Named & { readonly context?: Readonly<Record<string, unknown>> })[]
  readonly clusters?: readonly Named[]
  readonly users?: readonly (Named & { readonly user?: Readonly<Record<string, unknown>> })[]
}

interface KubeconfigText {
  readonly text: string
  readonly content: KubeconfigContent
}

/** `load` reads YAML. Throws {@link UnreadableFile}; its message goes on after the path. */
export function readKubeconfig(path: string, load: (text: string) => unknown): KubeconfigText {
  const text = readText(path)
  let content: unknown
  try {
    content = load(text)
  } catch (error) {
    throw new UnreadableFile(whyNotYaml(text, error))
  }
  if (typeof content !== 'object' || content === null || Array.isArray(content)) {
    throw new UnreadableFile('is no kubeconfig: that begins with "apiVersion: v1"')
  }
  checkLists(content)
  return { text, content }
}

/** A dash too few or too many is still YAML. */
function checkLists(content: KubeconfigContent): void {
  for (const field of ['clusters', 'contexts', 'users'] as const) {
    const entries: unknown = content[field] ?? []
    if (!Array.isArray(entries)) {
      throw new UnreadableFile(`has no list under ${field}: begin each entry with "- "`)
    }
    if (entries.includes(null)) {
      throw new UnreadableFile(`has an empty entry under ${field}: remove its "-"`)
    }
  }
}

function readText(path: string): string {
  try {
    return readTextFile(path, KUBECONFIG_BYTES_MAX)
  } catch (error) {
    if (!path.includes(delimiter)) throw error
    const one = 'make one of them: kubectl config view --flatten --raw > FILE'
    throw new UnreadableFile(`names several files, and one is read: ${one}`)
  }
}

function whyNotYaml(text: string, error: unknown): string {
  if (text.trim() === '') return 'is empty'
  const { mark } = error as { readonly mark?: { readonly line: number } }
  const line = mark?.line ?? 0
  const lines = text.split(/\r\n|\r|\n/)
  // Both come with text that is copied from a page or a chat, and YAML complains of them lines later.
  const before = lines.slice(0, line + 1)
  const fence = before.findIndex((one) => one.trimStart().startsWith('```'))
  if (fence >= 0)
    return `cannot be understood: line ${fence + 1} has \`\`\`, which is no YAML: remove it`
  const space = before.findIndex((one) => one.includes('\u00A0'))
  if (space >= 0) {
    return `cannot be understood: line ${space + 1} has a non-breaking space: type an ordinary one there`
  }
  const isTab = /^ *\t/.test(lines[line] ?? '')
  const cure = isTab ? 'begins with a tab: put spaces there' : 'or the one before it is no YAML'
  return `cannot be understood: line ${line + 1} ${cure}`
}

/** Why the current context leads nowhere; undefined when cluster and user are there. */
export function whyNoContext(content: KubeconfigContent): string | undefined {
  const { contexts, clusters, users } = content
  const current = content['current-context']
  const choose = `choose one with "kubectl config use-context NAME" (${namesOf(contexts)})`
  if (typeof current !== 'string' || current === '') return `has no current context: ${choose}`
  const found = contexts?.find(({ name }) => name === current)
  if (found === undefined)
    return `has no context ${current}, which it calls the current one: ${choose}`
  for (const [kind, entries] of [
    ['cluster', clusters],
    ['user', users],
  ] as const) {
    const name = found.context?.[kind]
    // Nobody has to log in: `kubectl proxy` has done it.
    if (kind === 'user' && !name) continue
    if (typeof name !== 'string') return `has a context ${current} that names no ${kind}`
    if (entries?.some((entry) => entry.name === name) !== true) {
      return `has no ${kind} ${name}, which its context ${current} names: it has ${namesOf(entries)}`
    }
  }
  return undefined
}

function namesOf(entries: readonly Named[] | undefined): string {
  return entries?.map(({ name }) => String(name)).join(', ') || 'none'
}
