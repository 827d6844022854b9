// Removes from objects and logs whatever must not get into a bug report. In free text (annotations,
// variables, arguments of other containers, URLs), only what is known to be harmless is kept.

import { MEMBER_ARGS_VARIABLE } from '../../../lib/contracts/application.ts'
import type { FlaggedContainer } from '../../src/api/member-flags.ts'
import { objectIn } from '../kube/streams.ts'

export const REDACTED = '[redacted]'

type Fields = Readonly<Record<string, unknown>>

const SECRET_WORD =
  'passw(?:or)?d|passphrase|secret|token|authorization|credentials?|(?:private|access|api)[-_]?key(?:_id)?'
const SECRET_FIELD = new RegExp(`(?:${SECRET_WORD})$`, 'i')
/** In a log these are what users store. In objects they are parts of selectors and tolerations. */
const STORED_FIELD = /^(?:keys?|values?|prefix|rangeEnd)(?:Base64)?$/
const KEPT_ANNOTATION =
  /^(?:raftbase\.io|(?:pv|volume|volume\.beta|deployment|batch)\.kubernetes\.io)\//
const KEPT_VARIABLES: readonly unknown[] = ['NODE_OPTIONS', MEMBER_ARGS_VARIABLE]
const OWN_CONTAINERS: readonly unknown[] = ['member', 'operator']
const KEPT_URL_PATH = /^\/?$|\.md(?:#[\w-]+)?$|^\/(?:readyz|livez|startupz|v1\/status)\W*$/
const VALUE = String.raw`(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s,;&]+)`

const TEXT_RULES: readonly (readonly [RegExp, string])[] = [
  [/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g, REDACTED],
  [/\b(Bearer|Basic) [\w.~+/=-]{8,}/g, `$1 ${REDACTED}`],
  [/\beyJ[\w-]+\.[\w-]+\.[\w-]*/g, REDACTED],
  [/\b(?:AKIA|ASIA)[A-Z0-9]{16}\b/g, REDACTED],
  [new RegExp(`((?:${SECRET_WORD})(?:=|["']: ?|: (?=["'])))${VALUE}`, 'gi'), `$1${REDACTED}`],
]

/** Redacts a Kubernetes object, a status, or a list of them. */
export function redacted(value: unknown): unknown {
  return walk(value, SECRET_FIELD)
}

export function redactedText(text: string): string {
  const plain = text.replaceAll(
    /\b(https?:\/\/)([^\s/?#"]*@)?([^\s/?#")]*)([^\s?")]*)(\?[^\s"]*)?/g,
    shortUrl,
  )
  return TEXT_RULES.reduce((rest, [pattern, instead]) => rest.replaceAll(pattern, instead), plain)
}

/**
 * In a line that is not JSON, such as the runtime prints in a crash, only messages and stack frames
 * stay intact.
 */
export function redactedLogLine(line: string): string {
  const fields = objectIn(line)
  if (fields !== undefined) {
    return JSON.stringify(
      walk(fields, new RegExp(`${SECRET_FIELD.source}|${STORED_FIELD.source}`, 'i')),
    )
  }
  if (/^[A-Za-z0-9+/=]{40,}$/.test(line.trim())) return REDACTED
  return redactedText(line).replaceAll(
    /"(?:[^"\\]|\\.)*"?|'[^']*'?|<Buffer [^>]*>?|\b(?:keys?|values?)=\S+/g,
    REDACTED,
  )
}

function walk(value: unknown, hidden: RegExp): unknown {
  if (typeof value === 'string') {
    // ConfigMaps and annotations have JSON in them, some of it after a fingerprint.
    const mark = /^[0-9a-f]{16} /.exec(value)?.[0] ?? ''
    const inner = objectIn(value.slice(mark.length))
    return inner === undefined ? redactedText(value) : mark + JSON.stringify(walk(inner, hidden))
  }
  if (Array.isArray(value)) return value.map((item) => walk(item, hidden))
  if (typeof value !== 'object' || value === null) return value
  const fields = value as Fields
  const kept = Object.entries(fields).filter(([name]) => name !== 'managedFields')
  return Object.fromEntries(
    kept.map(([name, inner]) => [name, fieldOf(name, inner, { fields, hidden })]),
  )
}

function fieldOf(
  name: string,
  value: unknown,
  { fields, hidden }: { readonly fields: Fields; readonly hidden: RegExp },
): unknown {
  const isObject = typeof value === 'object' && value !== null
  // A volume's `secret` field only names a Secret.
  const isReference = isObject && ('secretName' in value || 'name' in value) && name === 'secret'
  if (hidden.test(name) && typeof value !== 'boolean' && !isReference) return REDACTED
  if (name === 'annotations' && isObject) {
    const entries = Object.entries(value).map(([key, text]) => [
      key,
      KEPT_ANNOTATION.test(key) ? walk(text, hidden) : REDACTED,
    ])
    return Object.fromEntries(entries)
  }
  if ((name === 'env' || name === 'httpHeaders') && Array.isArray(value)) {
    return value.map((one: Fields) =>
      'value' in one && !KEPT_VARIABLES.includes(one['name']) ? { ...one, value: REDACTED } : one,
    )
  }
  if ((name === 'args' || name === 'command') && Array.isArray(value) && !runsOurImage(fields))
    return [REDACTED]
  return walk(value, hidden)
}

function runsOurImage({ name, env }: FlaggedContainer): boolean {
  const isApplication = Array.isArray(env) && env.some((one) => one.name === MEMBER_ARGS_VARIABLE)
  return OWN_CONTAINERS.includes(name) && !isApplication
}

/** A presigned or secret link is a password, wherever in the URL the secret is. */
function shortUrl(
  _url: string,
  ...[scheme, login, host, path = '', query]: (string | undefined)[]
): string {
  const rest = KEPT_URL_PATH.test(path) ? path : `/${REDACTED}`
  return `${scheme}${login === undefined ? '' : `${REDACTED}@`}${host}${rest}${query === undefined ? '' : `?${REDACTED}`}`
}
