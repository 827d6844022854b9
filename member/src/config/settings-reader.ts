// Reads the values of a member's settings, and records each problem under the name that the user
// wrote.

import type { ConfigProblem, GatheredSettings } from '../../../lib/config/config.ts'
import { type Parsed, parseLeniently } from '../../../lib/config/typed-text.ts'
import { MEMBER_SETTINGS, type MemberSettingName, SETTING_ROWS } from './settings.ts'

/** The rows that have their own parser and default. */
type ScalarRow = Extract<(typeof MEMBER_SETTINGS)[number], { readonly parse: unknown }>

type ValueOf<Row extends ScalarRow> =
  Row['defaultValue'] | Extract<ReturnType<Row['parse']>, { readonly ok: true }>['value']

type FieldName<Row, Path extends string> = Row extends { readonly field: `${Path}.${infer Name}` }
  ? Exclude<Name, `${string}.${string}`>
  : never

/** The fields that the rows declare directly below a path such as `config.grpc`. */
export type Fields<Path extends string> = {
  readonly [Row in ScalarRow as FieldName<Row, Path>]: ValueOf<Row>
}

/**
 * `-data-dir "$DIR"` is empty if DIR is unset, and falling back to the default would surprise the
 * user.
 */
const EMPTY = { ok: false, reason: 'is empty: give a value, or leave it out' } as const

/** Reads settings one by one, collecting problems. */
export class SettingsReader {
  readonly problems: ConfigProblem[] = []
  readonly #gathered: GatheredSettings
  readonly #unread = new Set<MemberSettingName>()

  constructor(gathered: GatheredSettings) {
    this.#gathered = gathered
  }

  /**
   * Returns the given value, or `fallback` if none was given or it is invalid. An invalid value
   * records a problem.
   */
  read<T>(name: MemberSettingName, fallback: T, parse: (text: string) => Parsed<T>): T {
    const given = this.#gathered.values.get(name)
    if (given === undefined) return fallback
    const parsed = given.text === '' ? EMPTY : parseLeniently(given.text, parse)
    if (parsed.ok) return parsed.value
    this.refuse(name, parsed.reason)
    return fallback
  }

  /** Reads a setting with the parser and the default of its row. */
  value<Name extends ScalarRow['name']>(name: Name): ValueOf<Extract<ScalarRow, { name: Name }>>
  value(name: MemberSettingName): unknown {
    const { defaultValue, parse } = SETTING_ROWS.find((row) => row.name === name)!
    return this.read(name, defaultValue, parse!)
  }

  /** Reads every setting whose row declares a field directly below `path`. */
  fields<Path extends string>(path: Path): Fields<Path> {
    const entries = SETTING_ROWS.flatMap(({ name, field, defaultValue, parse }) => {
      const key = field?.split('.').at(-1)
      if (parse === undefined || field !== `${path}.${key}`) return []
      return [[key, this.read(name, defaultValue, parse)]]
    })
    return Object.fromEntries(entries) as Fields<Path>
  }

  /** Records a problem with the setting, which is then left out of cross-field checks. */
  refuse(name: MemberSettingName, reason: string): void {
    const accepted = MEMBER_SETTINGS.find((setting) => setting.name === name)!.accepted
    const { text, typed = text } = this.#gathered.values.get(name) ?? {}
    const given = typed
    this.problems.push({ kind: 'refused', field: this.field(name), given, reason, accepted })
    this.#unread.add(name)
  }

  /** Returns the text as it was typed, if that differs from the text that was parsed. */
  typed(name: MemberSettingName): string | undefined {
    return this.#gathered.values.get(name)?.typed
  }

  /** True if the user gave the setting. */
  isGiven(name: MemberSettingName): boolean {
    return this.#gathered.values.has(name)
  }

  /**
   * True if each of these settings has the user's value or its default, so that comparing them
   * makes sense.
   */
  areValid(...names: readonly MemberSettingName[]): boolean {
    return names.every((name) => !this.#unread.has(name))
  }

  /** Returns the name that the user wrote, or the flag's name if the default is in effect. */
  field(name: MemberSettingName): string {
    return this.#gathered.values.get(name)?.field ?? `-${name}`
  }
}
