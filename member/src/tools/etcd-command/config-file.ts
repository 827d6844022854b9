// Reads etcd's configuration file, in YAML or JSON, into flags. Its keys are the names of flags,
// except that those for TLS, sockets and discovery are in sections. As in etcd, any other key has
// no effect, but here it causes a warning. This is the only importer of yaml.

import { inspect } from 'node:util'
import { parseAllDocuments } from 'yaml'
import { suggest } from '../../../../lib/config/suggest.ts'
import { type Parsed, unwrap } from '../../../../lib/config/typed-text.ts'
import { FLAGS, type Flag, findFlag } from './flags.ts'
import { type Findings, type Given, type GivenFlag, invalidValue, whyMalformed } from './given.ts'

type Mapping = Readonly<Record<string, unknown>>

/** The flag for each key of a section, written as `section.key`. */
const NESTED: ReadonlyMap<string, string> = new Map([
  ...section('client-transport-security', '', {
    same: 'cert-file key-file client-cert-file client-key-file client-cert-auth trusted-ca-file auto-tls',
    other: {
      'allowed-cn': 'client-cert-allowed-cn',
      'allowed-hostname': 'client-cert-allowed-hostname',
      'crl-file': 'client-crl-file',
    },
  }),
  ...section('peer-transport-security', 'peer-', {
    same: `cert-file key-file client-cert-file client-key-file client-cert-auth trusted-ca-file auto-tls
      crl-file skip-client-san-verification`,
    other: {
      'allowed-cn': 'peer-cert-allowed-cn',
      'allowed-hostname': 'peer-cert-allowed-hostname',
    },
  }),
  ...section('socket-options', 'socket-', { same: 'reuse-port reuse-address', other: {} }),
  ...section('discovery-config', 'discovery-', { same: 'token endpoints', other: {} }),
])

/** The `section.key` for each of those flags. */
const PLACES: ReadonlyMap<string, string> = new Map([...NESTED].map(([key, name]) => [name, key]))
const KEYS = FLAGS.map(({ name }) => PLACES.get(name) ?? name)
const NANOSECONDS_PER_MS = 1e6

/** `path` is as the user wrote it. */
export function readConfigFile(
  { path, text }: { readonly path: string; readonly text: string },
  found: Findings,
): Given {
  const given = new Map<string, GivenFlag>()
  const parsed = parseMapping(text)
  if (!parsed.ok) {
    found.problems.push(`${path}: ${parsed.reason}`)
    return given
  }
  for (const [key, value] of flattened(parsed.value)) {
    const field = `${path}: ${key}`
    const flag = flagOf(key)
    if (isNull(value)) continue
    if (flag === undefined && isSection(key)) {
      found.problems.push(`${field}: is a section: write its keys below it, indented`)
    } else if (flag === undefined) {
      const meant = PLACES.get(key) ?? suggest(key, KEYS)
      const fields = { field, ...(meant === undefined ? {} : { meant }) }
      found.notices.push({ message: 'unrecognized key in the configuration file', fields })
    } else {
      const text = textOf(flag, value)
      const why = text === undefined ? 'write one value, or a list' : whyMalformed(flag, text)
      if (why === undefined) given.set(flag.name, { flag, text: text!, field })
      else found.problems.push(invalidValue(text ?? inspect(value), field, why))
    }
  }
  return given
}

/**
 * Every scalar stays text and the flag decides its type, so that a name such as `007` or `no`
 * survives.
 */
function parseMapping(text: string): Parsed<Mapping> {
  const options = { schema: 'failsafe', merge: true, uniqueKeys: false, logLevel: 'error' } as const
  const documents = parseAllDocuments(text.replaceAll(/\r(?!\n)/g, '\n'), options)
  const [error] = documents.flatMap(({ errors }) => errors)
  if (error !== undefined) return noYaml(error)
  let contents: readonly unknown[]
  try {
    contents = documents.map((document): unknown => document.toJS()).filter((one) => !isNull(one))
  } catch (cause) {
    // This happens for an alias without an anchor, or for so many aliases that they would fill the
    // memory.
    return noYaml(cause as Error)
  }
  // etcd would accept an empty file, and bootstrap a new cluster if a deployment failed to write
  // it.
  const [content, second] = contents
  if (second !== undefined) return { ok: false, reason: 'has several documents: keep one' }
  if (isMapping(content)) return { ok: true, value: content }
  return { ok: false, reason: 'has no keys: write each flag as "name: value"' }
}

function noYaml({ message }: Error): Parsed<never> {
  return { ok: false, reason: `is neither YAML nor JSON: ${message.split(/:?\n/)[0]}` }
}

/** Returns the entries, with the keys of sections as `section.key`. Case is ignored, as in etcd. */
function flattened(content: Mapping): readonly (readonly [string, unknown])[] {
  return Object.entries(content).flatMap(([typed, value]): [string, unknown][] => {
    const key = typed.toLowerCase()
    if (!isSection(key) || !isMapping(value)) return [[key, value]]
    return Object.entries(value).map(([inner, one]) => [`${key}.${inner.toLowerCase()}`, one])
  })
}

function flagOf(key: string): Flag | undefined {
  if (PLACES.has(key) || key === 'config-file') return undefined
  return findFlag(NESTED.get(key) ?? key)
}

/** Returns the value as it would be written on the command line, or undefined if it cannot be. */
function textOf({ type }: Flag, value: unknown): string | undefined {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value]
  if (!items.every((item) => typeof item === 'string')) return undefined
  const text = items.map(unwrap).join(',')
  // Helm writes large numbers as 8.589934592e+09.
  const number = /^[+-]?[0-9][0-9_]*(\.[0-9]*)?(e[+-]?[0-9]+)?$/i.test(text)
    ? Number(text.replaceAll('_', ''))
    : Number.NaN
  if (!Number.isSafeInteger(number)) return text
  if (type === 'duration') return `${(number / NANOSECONDS_PER_MS).toFixed(6)}ms`
  return type === 'integer' ? String(number) : text
}

function isSection(key: string): boolean {
  return [...NESTED.keys()].some((nested) => nested.startsWith(`${key}.`))
}

function isMapping(value: unknown): value is Mapping {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isNull(value: unknown): boolean {
  return value === null || (typeof value === 'string' && /^(|~|null|Null|NULL)$/.test(value))
}

/** `same` lists the keys whose flag is `prefix` followed by the key. */
function section(
  name: string,
  prefix: string,
  keys: { readonly same: string; readonly other: Readonly<Record<string, string>> },
): readonly (readonly [string, string])[] {
  const same = keys.same.split(/\s+/).map((key) => [key, prefix + key] as const)
  return [...same, ...Object.entries(keys.other)].map(([key, flag]) => [`${name}.${key}`, flag])
}
