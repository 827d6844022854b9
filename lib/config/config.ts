// Gathers settings from flags, the environment and a file, in that order of precedence. It collects
// every problem under the name that the user wrote. The caller defines the values' meanings,
// defaults and ranges.

import { parseJson } from './json-text.ts'
import { type SettingNames, SpelledNames } from './setting-names.ts'
import { parseBoolean, plainArguments, unwrap, whyNoPath } from './typed-text.ts'

export type { SettingNames } from './setting-names.ts'

const GIVEN_LENGTH_MAX = 200
const EPOCHS = 'a whole number, 0 or more'
const STRAY_WORD = 'is neither a flag nor the value of one: a value with spaces in it needs quotes'

type SettingSource = 'flag' | 'environment' | 'file'

interface GivenValue {
  /** The value without surrounding spaces and quotes. */
  readonly text: string
  /** The value as it was typed, if that differs from `text`. */
  readonly typed?: string
  /** The name as written: `-client-url`, `RAFTBASE_CLIENT_URL` or `raftbase.json: client-url`. */
  readonly field: string
  readonly source: SettingSource
}

export interface ConfigProblem {
  /** `usage` is a malformed command line (exit code 2), and `refused` an invalid value (1). */
  readonly kind: 'usage' | 'refused'
  readonly field: string
  readonly given?: string | undefined
  readonly reason: string
  /** The accepted range, in words. */
  readonly accepted?: string | undefined
  /** True if this version has no such setting. */
  readonly isUnknown?: boolean
}

/** An environment variable that is not a setting but resembles one. */
export interface ConfigWarning {
  readonly field: string
  /** The variable that it resembles. */
  readonly meant: string
}

export interface GatherOptions {
  readonly settings: readonly SettingNames[]
  /**
   * Names that etcd knows but that have no effect here. They are rejected with a message that says
   * so.
   */
  readonly unsupported: ReadonlySet<string>
  readonly argv: readonly string[]
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Prefix of environment variables, with its underscore. */
  readonly environmentPrefix: string
  /**
   * True for variables that have the prefix but belong to other software. Any other variable that
   * resembles a setting causes a warning.
   */
  readonly isForeignVariable: (field: string) => boolean
  /** The one of `settings` that names the configuration file, or undefined if there is no file. */
  readonly fileSetting: string | undefined
  /**
   * The file's key for its epoch, a number with which the writer versions the content. It is not a
   * setting.
   */
  readonly fileEpochKey?: string
  /** Returns the file's text. The message of an error that it throws follows the file's name. */
  readonly readFile: (path: string) => string
  /** True if positional arguments are allowed, as in `raftbase member remove n3`. */
  readonly takesArguments?: boolean
}

export interface GatheredSettings {
  readonly values: ReadonlyMap<string, GivenValue>
  /** The epoch that the file states. */
  readonly fileEpoch: number | undefined
  readonly switches: ReadonlySet<string>
  /** The positional arguments, in order. It is empty unless `takesArguments` is set. */
  readonly words: readonly string[]
  /** The flags that were repeated with another value. Only the last value counts. */
  readonly repeated: ReadonlySet<string>
  readonly problems: readonly ConfigProblem[]
  readonly warnings: readonly ConfigWarning[]
}

/** Returns the values by setting name. Flags override the environment, which overrides the file. */
export function gatherSettings(options: GatherOptions): GatheredSettings {
  const names = new SpelledNames(options.settings, options.unsupported)
  const problems: ConfigProblem[] = []
  const warnings: ConfigWarning[] = []
  const flags = readFlags(options, names, problems)
  const environment = readEnvironment(options, names, { problems, warnings })
  const values = new Map<string, GivenValue>()
  const merge = (source: ReadonlyMap<string, GivenValue>) => {
    for (const [name, value] of source) values.set(name, value)
  }
  const { fileSetting } = options
  let fileEpoch: number | undefined
  if (fileSetting !== undefined) {
    const file = flags.values.get(fileSetting) ?? environment.get(fileSetting)
    if (file !== undefined) {
      const read = readFileSettings(file, options, { names, problems })
      merge(read.values)
      fileEpoch = read.epoch
    }
  }
  merge(environment)
  merge(flags.values)
  const { switches, words, repeated } = flags
  return { values, fileEpoch, switches, words, repeated, problems, warnings }
}

/**
 * Formats a problem as one line, `-field: reason (given "x"); accepted: range`, with control
 * characters escaped.
 */
export function describeProblem(problem: ConfigProblem): string {
  const given = problem.given === undefined ? '' : ` (given ${quoteGiven(problem.given)})`
  const accepted = problem.accepted === undefined ? '' : `; accepted: ${problem.accepted}`
  return escapeControls(`${problem.field}: ${problem.reason}${given}${accepted}`)
}

const UNSEEN =
  // oxlint-disable-next-line no-control-regex -- finding control characters is what it is for.
  /[\u0000-\u001f\u007f-\u00a0\u2007\u200b-\u200f\u2028-\u202f\u2060-\u2069\ufeff]/g

/**
 * Escapes control characters, including line ends, as in `\u000a`, for a terminal or a single line.
 * It also escapes invisible characters such as the non-breaking space.
 */
export function escapeControls(text: string): string {
  return text.replaceAll(UNSEEN, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}

/** Returns the value quoted, escaped and truncated to fit on a line. */
export function quoteGiven(text: string): string {
  return JSON.stringify(
    text.length <= GIVEN_LENGTH_MAX ? text : `${text.slice(0, GIVEN_LENGTH_MAX)}…`,
  )
}

/** Freezes plain objects and arrays all the way down and returns its argument. */
export function deepFreeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null && !Object.isFrozen(value)) {
    Object.freeze(value)
    for (const item of Object.values(value)) deepFreeze(item)
  }
  return value
}

interface FlagValues {
  readonly values: Map<string, GivenValue>
  readonly switches: Set<string>
  readonly words: string[]
  readonly repeated: Set<string>
}

/**
 * Reads `-name value`, `--name value` and `-name=value`. The last occurrence wins, because shell
 * scripts append flags to override them. If positional arguments are allowed, everything after `--`
 * is one.
 */
function readFlags(
  { argv: typed, takesArguments = false }: Pick<GatherOptions, 'argv' | 'takesArguments'>,
  names: SpelledNames,
  problems: ConfigProblem[],
): FlagValues {
  const argv = plainArguments(typed)
  const result: FlagValues = {
    values: new Map(),
    switches: new Set(),
    words: [],
    repeated: new Set(),
  }
  const put = ({ name }: SettingNames, text: string, field: string): void => {
    const [earlier, given] = [result.values.get(name), givenValue(text, field, 'flag')]
    if (earlier !== undefined && earlier.text !== given.text) result.repeated.add(field)
    result.values.set(name, given)
  }
  for (let i = 0; i < argv.length; i++) {
    const argument = argv[i]!
    if (takesArguments && !argument.startsWith('-')) {
      result.words.push(argument)
      continue
    }
    if (takesArguments && argument === '--') {
      result.words.push(...argv.slice(i + 1))
      break
    }
    const match = /^--?([^-=][^=]*)(=([^]*))?$/.exec(argument)
    if (match === null) {
      const reason = argument.startsWith('-') ? 'is not a valid flag' : STRAY_WORD
      problems.push({ kind: 'usage', field: quoteGiven(argument), reason })
      continue
    }
    const [, name = '', , attached] = match
    const setting = names.findLeniently(name)
    const field = `-${name}`
    if (setting === undefined) {
      problems.push(unknownFlag(name, names))
      // Skip the flag's value, so that it is not reported as a second mistake.
      if (attached === undefined && isValue(argv[i + 1])) i++
    } else if (setting.isSwitch === true) {
      if (attached === undefined || attached === 'true') result.switches.add(setting.name)
      else if (attached !== 'false') {
        problems.push({ kind: 'usage', field, given: attached, reason: 'takes no value' })
      }
    } else if (setting.isBoolean === true) {
      // Accept `-auto-tls true` if the next word cannot be a positional argument.
      const isNext = !takesArguments && parseBoolean(argv[i + 1] ?? '').ok
      put(setting, attached ?? (isNext ? argv[++i]! : 'true'), field)
    } else {
      const next = attached ?? argv[i + 1]
      if (next === undefined || (attached === undefined && isFlag(next, names))) {
        problems.push({ kind: 'usage', field, reason: 'flag needs an argument' })
        continue
      }
      if (attached === undefined) i++
      put(setting, next, field)
    }
  }
  return result
}

function givenValue(typed: string, field: string, source: SettingSource): GivenValue {
  const text = unwrap(typed)
  return { text, ...(text === typed ? {} : { typed }), field, source }
}

function isValue(argument: string | undefined): boolean {
  return argument !== undefined && !argument.startsWith('-')
}

function isFlag(argument: string, names: SpelledNames): boolean {
  const name = /^--?([^-=][^=]*)/.exec(argument)?.[1]
  return name !== undefined && names.findLeniently(name) !== undefined
}

function unknownFlag(name: string, names: SpelledNames): ConfigProblem {
  const field = `-${name.slice(0, GIVEN_LENGTH_MAX)}`
  if (names.isUnsupported(name)) {
    return {
      kind: 'usage',
      field,
      reason: 'is an etcd flag that raftbase does not support yet',
      isUnknown: true,
    }
  }
  const meant = names.suggestion(name)
  const hint = meant === undefined ? '' : `; did you mean -${meant}?`
  return { kind: 'usage', field, reason: `flag provided but not defined${hint}`, isUnknown: true }
}

/** Empty values count as unset, also in quotes. Two spellings of one setting must agree. */
function readEnvironment(
  options: GatherOptions,
  names: SpelledNames,
  sink: { readonly problems: ConfigProblem[]; readonly warnings: ConfigWarning[] },
): ReadonlyMap<string, GivenValue> {
  const values = new Map<string, GivenValue>()
  const prefix = options.environmentPrefix
  for (const field of Object.keys(options.environment).toSorted()) {
    const typed = options.environment[field]
    const capitals = field.toUpperCase()
    if (typed === undefined || !capitals.startsWith(prefix)) continue
    const given = givenValue(typed, field, 'environment')
    if (given.text === '') continue
    if (options.isForeignVariable(capitals)) continue
    const name = capitals.slice(prefix.length).toLowerCase().replaceAll('_', '-')
    // A name with lower-case letters is a different variable, which is not read.
    const isRead = field === capitals
    const setting = isRead ? names.find(name) : undefined
    if (setting !== undefined && setting.isSwitch !== true) {
      putOnce(values, { setting, given }, sink.problems)
    } else if (isRead && names.isUnsupported(name)) {
      const reason = 'is an etcd setting that raftbase does not support yet'
      sink.problems.push({ kind: 'refused', field, given: typed, reason, isUnknown: true })
    } else {
      const meant = names.suggestion(name)
      if (meant !== undefined) {
        sink.warnings.push({ field, meant: variable(prefix, meant) })
      }
    }
  }
  return values
}

/** The environment variable of a setting. */
export function variable(prefix: string, name: string): string {
  return `${prefix}${name.toUpperCase().replaceAll('-', '_')}`
}

function putOnce(
  values: Map<string, GivenValue>,
  entry: { readonly setting: SettingNames; readonly given: GivenValue },
  problems: ConfigProblem[],
): void {
  const { setting, given } = entry
  const earlier = values.get(setting.name)
  if (earlier !== undefined && earlier.text !== given.text) {
    const reason = `conflicts with ${earlier.field}, which is the same setting`
    problems.push({ kind: 'refused', field: given.field, given: given.text, reason })
    return
  }
  values.set(setting.name, given)
}

function readFileSettings(
  file: GivenValue,
  options: GatherOptions,
  sink: { readonly names: SpelledNames; readonly problems: ConfigProblem[] },
): { readonly values: ReadonlyMap<string, GivenValue>; readonly epoch: number | undefined } {
  const values = new Map<string, GivenValue>()
  let epoch: number | undefined
  const { names, problems } = sink
  const refuse = (reason: string) => {
    const accepted = 'a file with one JSON object whose keys are the names of settings'
    problems.push({ kind: 'refused', field: file.field, given: file.text, reason, accepted })
    return { values, epoch }
  }
  let text: string
  try {
    text = options.readFile(file.text)
  } catch (error) {
    return refuse(whyNoPath(file.text) ?? (error instanceof Error ? error.message : String(error)))
  }
  const parsed = parseJson(text)
  if (!parsed.ok) return refuse(parsed.reason)
  const content = parsed.value
  if (typeof content !== 'object' || content === null || Array.isArray(content)) {
    return refuse('is not a JSON object')
  }
  for (const [key, value] of Object.entries(content)) {
    const field = `${file.text}: ${key}`
    if (key === options.fileEpochKey) {
      if (value === null) continue
      const count = typeof value === 'string' ? Number(value.trim() || Number.NaN) : value
      if (isEpoch(count)) epoch = count
      else problems.push({ kind: 'refused', field, reason: 'is not an epoch', accepted: EPOCHS })
      continue
    }
    const setting = names.findLeniently(key)
    const isElsewhere = setting?.isSwitch === true || setting?.name === options.fileSetting
    if (setting === undefined || isElsewhere) {
      const reason = isElsewhere ? 'cannot be set in the file' : unknownKey(key, names)
      problems.push({ kind: 'refused', field, reason, isUnknown: !isElsewhere })
      continue
    }
    // Templates write null for unset values.
    if (value === null) continue
    const text = textOf(value)
    if (text === undefined) {
      const accepted = 'a string, a number, true or false, or a list of strings'
      problems.push({ kind: 'refused', field, reason: 'has a value of the wrong type', accepted })
    } else {
      putOnce(values, { setting, given: givenValue(text, field, 'file') }, problems)
    }
  }
  return { values, epoch }
}

function isEpoch(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}

function unknownKey(key: string, names: SpelledNames): string {
  if (names.isUnsupported(key)) return 'is an etcd setting that raftbase does not support yet'
  const meant = names.suggestion(key)
  return `is not a setting${meant === undefined ? '' : `; did you mean "${meant}"?`}`
}

function textOf(value: unknown): string | undefined {
  if (typeof value === 'string') return value
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  if (Array.isArray(value) && value.every((item) => typeof item === 'string'))
    return value.join(',')
  return undefined
}
