// The definition of a command: its name, its arguments and flags, and its texts for `--help` and
// completion. commands.ts has the table. A command's implementation is loaded only when it runs.

import type { MemberSettingName, Setting } from '../../config/settings.ts'

export interface CommandSetting extends Setting {
  /** True if the environment may set it too, as RAFTBASE_ENDPOINTS sets `endpoints`. */
  readonly isInEnvironment?: boolean
  /** The member's setting that gives the value, from the environment or the -config file. */
  readonly memberSetting?: MemberSettingName | undefined
  /** All possible values, for completion. It is undefined if they cannot be listed. */
  readonly words?: readonly string[]
}

interface CommandArgument {
  /** The name in the help, such as `MEMBER`. */
  readonly name: string
  readonly isOptional?: boolean
  /** The environment variable that the command reads if the argument is left out. */
  readonly variable?: string
  /** True if the argument takes all remaining words. Only the last argument may. */
  readonly isRepeated?: boolean
  /** See {@link CommandSetting.words}. */
  readonly words?: readonly string[]
}

export interface Command {
  /** The words that invoke the command, such as `member add`. */
  readonly name: string
  /** True if the group's name alone invokes it too, when a path or a URL follows. */
  readonly isDefault?: boolean
  /** True if the command warns about flags and variables that have no effect. */
  readonly warnsOfIgnored?: boolean
  /** One line for lists: an imperative without a full stop. */
  readonly summary: string
  readonly arguments: readonly CommandArgument[]
  /** The flags, except for --help, which every command has. */
  readonly settings: readonly CommandSetting[]
  /** One or more lines that can be typed as they are. */
  readonly example: string
  /** The description. The help wraps its lines, and a blank line separates paragraphs. */
  readonly about: string
  /** The meaning of the exit codes, on one line. */
  readonly exitCodes: string
  /** Runs the command with the words after its name, and returns the exit code. */
  readonly run: (command: Command, argv: readonly string[], table: CommandTable) => Promise<number>
}

export interface CommandTable {
  /** The first words that several commands share, each with its description for `--help`. */
  readonly groups: ReadonlyMap<string, string>
  readonly commands: readonly Command[]
}

/** Returns the arguments as a usage line shows them, such as `MEMBER [LEARNER]`. */
export function describeArguments({ arguments: all }: Command): string {
  return all
    .map(({ name, isOptional = false, isRepeated = false }) => {
      const repeated = isRepeated ? `${name}...` : name
      return isOptional ? `[${repeated}]` : repeated
    })
    .join(' ')
}
