// Reads the flags and arguments of every command except the member itself. Some flags may also come
// from the environment. The commands that restore also read a member's variables and -config file.

import {
  type ConfigProblem,
  describeProblem,
  escapeControls,
  type GatheredSettings,
  gatherSettings,
  quoteGiven,
  variable,
} from '../../../../lib/config/config.ts'
import { EXIT_CLEAN, EXIT_USAGE } from '../../../../lib/process/exit-codes.ts'
import { parseLeniently, type Parsed, unwrap } from '../../../../lib/config/typed-text.ts'
import { printError, printOut } from '../../../../lib/process/terminal.ts'
import { parseLocalPath } from '../../server/backup/location.ts'
import { ENVIRONMENT_PREFIX, HELP_SWITCH } from '../../config/settings.ts'
import type { Command } from './command.ts'
import { commandHelp } from './help.ts'
import { describeIgnoredVariables } from './ignored-variables.ts'
import { withMemberSettings } from './snapshot/member-sources.ts'

/** Returns the flags, or an exit code if help was printed and there is nothing to run. */
export function readCommandFlags(
  command: Command,
  argv: readonly string[],
): { readonly flags: CommandFlags } | { readonly exitCode: number } {
  const { settings } = command
  const variables = new Set(
    settings
      .filter(({ isInEnvironment }) => isInEnvironment === true)
      .flatMap(({ name, aliases }) => [name, ...aliases])
      .map((name) => variable(ENVIRONMENT_PREFIX, name)),
  )
  const gathered = gatherSettings({
    settings: [...settings, HELP_SWITCH],
    unsupported: new Set(),
    argv,
    environment: process.env,
    environmentPrefix: ENVIRONMENT_PREFIX,
    isForeignVariable: (field) => !variables.has(field),
    fileSetting: undefined,
    readFile: () => '',
    takesArguments: true,
  })
  if (gathered.switches.has('help')) {
    printOut(commandHelp(command))
    return { exitCode: EXIT_CLEAN }
  }
  const flags = new CommandFlags({ command, ...withMemberSettings(command, gathered) })
  for (const field of gathered.repeated) {
    flags.warn(`${field} is given more than once, and only its last value counts`)
  }
  for (const text of describeIgnoredVariables(command, process.env)) flags.warn(text)
  return { flags }
}

type GivenValues = GatheredSettings['values']

export class CommandFlags {
  readonly #command: Command
  readonly #values: GivenValues
  readonly #switches: ReadonlySet<string>
  readonly #problems: ConfigProblem[]
  readonly #warnings: string[] = []
  /** The positional arguments. */
  readonly words: readonly string[]

  constructor(options: {
    readonly command: Command
    readonly values: GivenValues
    readonly switches: ReadonlySet<string>
    readonly words: readonly string[]
    readonly problems: readonly ConfigProblem[]
  }) {
    this.#command = options.command
    this.#values = options.values
    this.#switches = options.switches
    this.#problems = [...options.problems]
    this.words = options.words.map(unwrap)
    this.#checkArguments()
  }

  get settings(): Command['settings'] {
    return this.#command.settings
  }

  read<T>(name: string, fallback: T, parse: (text: string) => Parsed<T>): T {
    const given = this.#values.get(name)
    if (given === undefined) return fallback
    const empty = { ok: false, reason: 'is empty: give a value, or leave it out' } as const
    const parsed = given.text === '' ? empty : parseLeniently(given.text, parse)
    if (parsed.ok) return parsed.value
    const accepted = this.#command.settings.find((setting) => setting.name === name)!.accepted
    const { reason } = parsed
    this.#problems.push({ kind: 'usage', field: given.field, given: given.text, reason, accepted })
    return fallback
  }

  /**
   * Returns a raw value with its source, for values that must not be normalized or quoted in a
   * message.
   */
  given(name: string): ReturnType<GivenValues['get']> {
    return this.#values.get(name)
  }

  /** Returns the argument at `position`, which names a file, as an absolute path. */
  readPath(position: number): string {
    const word = this.words[position]
    // A missing argument has already been reported.
    if (word === undefined) return ''
    const parsed = parseLocalPath(word, process.cwd())
    if (parsed.ok) return parsed.value
    const field = this.#command.arguments[position]!.name
    // A URL may hold a secret, so the message does not quote it.
    this.refuse({ field, given: word.includes(':') ? undefined : word, reason: parsed.reason })
    return ''
  }

  /** Returns the same flags without the problems so far, for reading their files again. */
  withoutProblems(): CommandFlags {
    const [command, values, switches] = [this.#command, this.#values, this.#switches]
    return new CommandFlags({ command, values, switches, words: this.words, problems: [] })
  }

  isGiven(name: string): boolean {
    return this.#values.has(name) || this.#switches.has(name)
  }

  /** Records a problem with an argument or a flag, under the name that the help uses. */
  refuse(problem: Omit<ConfigProblem, 'kind'>): void {
    this.#problems.push({ kind: 'usage', ...problem })
  }

  /** Records that something has no effect, if the command warns about that. */
  warn(text: string): void {
    if (this.#command.warnsOfIgnored === true) this.#warnings.push(escapeControls(text))
  }

  /** Warns about those of these settings that are given. `reason` completes "ignored, because". */
  warnIfGiven(names: readonly string[], reason: string): void {
    const fields = this.fieldsOf(names)
    if (fields.length > 0) this.warn(`${fields.join(', ')}: ignored, because ${reason}`)
  }

  /** Returns those of these settings that are given, each as the user wrote it. */
  fieldsOf(names: readonly string[]): readonly string[] {
    return names
      .filter((name) => this.isGiven(name))
      .map((name) => this.#values.get(name)?.field ?? `-${name}`)
  }

  /** The command prints these after the last `read`, in its own output format. */
  get warnings(): readonly string[] {
    return this.#warnings
  }

  /** The problems so far, one line each. */
  get problems(): readonly string[] {
    return this.#problems.map((problem) => describeProblem(problem))
  }

  /**
   * Prints every problem, and returns the exit code if there is any. Call this after the last
   * `read`.
   */
  refusal(): number | undefined {
    const { name } = this.#command
    for (const problem of this.#problems) {
      printError(`raftbase ${name}: ${describeProblem(problem)}\n`)
    }
    return this.#problems.length === 0 ? undefined : EXIT_USAGE
  }

  #checkArguments(): void {
    const expected = this.#command.arguments
    const missing = expected
      .slice(this.words.length)
      .filter(({ isOptional }) => isOptional !== true)
    for (const { name } of missing) this.refuse({ field: name, reason: 'is missing' })
    for (const [position, word] of this.words.entries()) {
      const argument = expected[Math.min(position, expected.length - 1)]
      if (position >= expected.length && argument?.isRepeated !== true) {
        const hint = word === 'ago' ? ': put the time in quotes, as in "10m ago"' : ''
        this.refuse({ field: quoteGiven(word), reason: `is one argument too many${hint}` })
      } else if (argument?.words?.includes(word) === false) {
        const accepted = argument.words.join(', ')
        this.refuse({
          field: argument.name,
          given: word,
          reason: 'is not an accepted value',
          accepted,
        })
      }
    }
  }
}
