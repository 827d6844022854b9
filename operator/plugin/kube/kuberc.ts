// Applies the `credentialPluginPolicy` of kubectl's preferences, which the client library ignores.

import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { decodeText } from '../../../lib/config/text-file.ts'
import { Failure } from '../failure.ts'

interface Preferences {
  readonly credentialPluginPolicy?: string
  /** kubectl 1.35 calls the field `name`. */
  readonly credentialPluginAllowlist?: readonly ({ command?: string; name?: string } | null)[]
}

/** Throws unless the user's kuberc lets a kubeconfig run `command`. */
export function mustAllowExecPlugin(command: string): void {
  const { KUBERC, KUBECTL_KUBERC } = process.env
  if (KUBERC === 'off' || KUBECTL_KUBERC?.toLowerCase() === 'false') return
  const path = KUBERC || join(homedir(), '.kube', 'kuberc')
  if (!KUBERC && !existsSync(path)) return
  if (readPreferences(path).every((preferences) => allows(preferences, command))) return
  throw new Failure(
    'refused',
    `credentialPluginPolicy in ${path} forbids the exec plugin ${command}: use the policy Allowlist and list it in credentialPluginAllowlist`,
  )
}

function readPreferences(path: string): readonly Preferences[] {
  try {
    const decoded = decodeText(readFileSync(path))
    if (!decoded.ok) throw new Error(decoded.reason)
    return parseAllDocuments(decoded.text, { uniqueKeys: false }).map((document) => {
      if (document.errors[0] !== undefined) throw document.errors[0]
      return (document.toJS() ?? {}) as Preferences
    })
  } catch (error) {
    throw new Failure('refused', `correct the kuberc ${path}: ${(error as Error).message}`)
  }
}

function allows(preferences: Preferences, command: string): boolean {
  const { credentialPluginPolicy: policy, credentialPluginAllowlist: list } = preferences
  if (policy !== 'Allowlist') return (policy || 'AllowAll') === 'AllowAll' && !list?.length
  return (
    Array.isArray(list) &&
    list.some((entry) => locate(String(entry?.command ?? entry?.name)) === locate(command))
  )
}

function locate(command: string): string {
  if (command.includes('/')) return resolve(command)
  const folders = process.env['PATH']?.split(delimiter) ?? []
  return folders.map((folder) => resolve(folder, command)).find(existsSync) ?? command
}
