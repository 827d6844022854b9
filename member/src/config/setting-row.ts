// The shape of a row in the table of settings, and the ordinary kinds of setting. Each kind derives
// the parser, the texts for `--help` and the type in a program from a default and a range.

import type { SettingNames } from '../../../lib/config/config.ts'
import { type Parsed, parseBoolean, parseDuration } from '../../../lib/config/typed-text.ts'
import { bytesIn, inRange, integerIn, oneOf } from './setting-values.ts'

/** The type that a program passes for a setting of an embedded member. */
export type SettingType =
  | 'text'
  | 'texts'
  | 'flag'
  /** A number, or text with a unit. */
  | 'amount'
  /** A port, or text of the form HOST:PORT. */
  | 'address'
  | 'members'
  /** One of these words. */
  | readonly string[]

export interface SettingRow extends SettingNames {
  /** One sentence fragment for `--help`. */
  readonly help: string
  /** The default in words. */
  readonly fallback: string
  /** The accepted range in words, as error messages give it. */
  readonly accepted: string
  /** With 'none', the setting applies only to a standalone process or to the operator. */
  readonly embedded: SettingType | 'none'
  /** True for a duration that 0 turns off. */
  readonly isOffAtZero?: true
  /** A setting that depends on others omits these two, and config.ts reads it with its own code. */
  readonly parse?: (text: string) => Parsed<unknown>
  readonly defaultValue?: unknown
  /** The field of MemberConfig that this row declares and fills. It requires `parse`. */
  readonly field?: `config.${string}`
  /**
   * If set, a change in the file takes effect while the member runs (live-config.ts). Other
   * settings need a restart.
   */
  readonly isDynamic?: true
  /**
   * If set, a program in a pod may set it. No field of a RaftCluster may govern such a setting, and
   * the operator must not depend on it.
   */
  readonly isTunable?: true
  /** If set, `raftbase etcd` takes the setting although etcd has no such flag. */
  readonly extendsEtcd?: true
}

interface Scalar<T> extends Pick<SettingRow, 'fallback' | 'accepted'> {
  readonly embedded: SettingType
  readonly isOffAtZero?: true
  readonly parse: (text: string) => Parsed<T>
  readonly defaultValue: T
}

interface Range {
  readonly min: number
  readonly max: number
}

/** A whole number. */
export function count(defaultValue: number, { min, max }: Range): Scalar<number> {
  const texts = { fallback: String(defaultValue), accepted: `${min} to ${max}` }
  return { ...texts, embedded: 'amount', parse: integerIn(min, max), defaultValue }
}

/** A number of bytes, which may be written with a unit. */
export function size(defaultValue: number, { min, max }: Range): Scalar<number> {
  const texts = { fallback: String(defaultValue), accepted: `${min} to ${max} (bytes)` }
  return { ...texts, embedded: 'amount', parse: bytesIn(min, max), defaultValue }
}

/** A duration with its unit. The value and the range are in milliseconds. */
export function duration(defaultValue: number, { min, max }: Range): Scalar<number> {
  return {
    fallback: durationText(defaultValue),
    accepted: `a duration from ${durationText(min)} to ${durationText(max)}`,
    embedded: 'text',
    parse: inRange(parseDuration, min, max),
    defaultValue,
  }
}

/** A duration, or 0 to turn the feature off. Zero needs no unit. */
export function durationOrOff(defaultValue: number, range: Range): Scalar<number> {
  const on = duration(defaultValue, range)
  const from = range.min === 0 ? 'a duration up' : durationText(range.min)
  return {
    ...on,
    isOffAtZero: true,
    accepted: `0 (off), or ${from} to ${durationText(range.max)}`,
    parse: (text) => {
      const parsed = parseDuration(text === '0' ? '0s' : text)
      return parsed.ok && parsed.value === 0 ? parsed : on.parse(text)
    },
  }
}

/** True or false. The flag without a value means true. */
export function toggle(defaultValue: boolean): Scalar<boolean> & { readonly isBoolean: true } {
  const texts = { fallback: String(defaultValue), accepted: 'true or false' }
  return { ...texts, isBoolean: true, embedded: 'flag', parse: parseBoolean, defaultValue }
}

/** One of several words. */
export function choice<const T extends string>(
  defaultValue: NoInfer<T>,
  words: readonly T[],
): Scalar<T> {
  const accepted = words.join(', ').replace(/, (?!.*, )/, ' or ')
  return { fallback: defaultValue, accepted, embedded: words, parse: oneOf(words), defaultValue }
}

const UNITS = [
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1000],
] as const

/** Uses the largest unit that leaves no fraction. */
function durationText(ms: number): string {
  if (ms === 0) return '0'
  const [unit, unitMs] = UNITS.find(([, length]) => ms % length === 0) ?? ['ms', 1]
  return `${ms / unitMs}${unit}`
}
