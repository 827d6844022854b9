// The flags that the user has given, from any source, and the syntax of their values. It also
// defines the notices and problems that reading them produces.

import { escapeControls, quoteGiven } from '../../../../lib/config/config.ts'
import { parseBoolean, parseDuration, splitList } from '../../../../lib/config/typed-text.ts'
import { FEATURE_GATES, type Flag } from './flags.ts'

export interface GivenFlag {
  readonly flag: Flag
  /**
   * The value without surrounding spaces and quotes. An empty value is the same as an absent flag.
   */
  readonly text: string
  /** The name as the user wrote it: `--name`, `ETCD_NAME` or `etcd.yml: name`. */
  readonly field: string
}

/** The given flags, by name. */
export type Given = ReadonlyMap<string, GivenFlag>

/** A warning that is kept until the log is open. */
export interface Notice {
  readonly message: string
  readonly fields: Readonly<Record<string, string>>
}

/**
 * The notices and problems from reading the flags. Any problem aborts the start with exit code 1.
 */
export interface Findings {
  readonly notices: Notice[]
  readonly problems: string[]
}

/** Returns why the value does not have the flag's syntax, or undefined if it does. */
export function whyMalformed({ type }: Flag, text: string): string | undefined {
  switch (type) {
    case 'boolean':
      return parseBoolean(text).ok ? undefined : 'write true or false'
    case 'integer':
      return /^[+-]?[0-9][0-9_]*$/.test(text) ? undefined : 'write a whole number without a unit'
    case 'duration':
      return durationMs(text) !== undefined ? undefined : 'write a duration like 5s or 10m'
    case 'state':
      return ['new', 'existing'].includes(text) ? undefined : 'write new or existing'
    case 'urls':
      return splitList(text).every(isUrl) ? undefined : 'write URLs like http://127.0.0.1:2379'
    case 'gates':
      return splitList(text).map(whyNoGate).find(Boolean)
    default:
      return undefined
  }
}

/** Reads a duration as Go does, with a sign or as a bare 0. Returns undefined for other text. */
export function durationMs(text: string): number | undefined {
  const parsed = parseDuration(text.replace(/^[+-]/, '').replace(/^0$/, '0s').replace(/^\./, '0.'))
  if (!parsed.ok) return undefined
  return text.startsWith('-') ? -parsed.value : parsed.value
}

/** Returns a one-line message that begins as etcd's does. */
export function invalidValue(text: string, field: string, why: string): string {
  return escapeControls(`invalid value ${quoteGiven(text)} for ${field}: ${why}`)
}

function isUrl(text: string): boolean {
  return /^(unixs?:.|https?:\/\/[^/]*:[0-9]+\/?$)/i.test(text)
}

function whyNoGate(pair: string): string | undefined {
  const [name = '', value = ''] = pair.split('=').map((part) => part.trim())
  if (!FEATURE_GATES.includes(name)) return `unrecognized feature gate: ${name}`
  return parseBoolean(value).ok ? undefined : `write ${name}=true or ${name}=false`
}
