// Translates the command-line flags in a member's messages into the option names of a program.

import { SETTING_ROWS } from '../../config/settings.ts'

const NAMES: ReadonlyMap<string, string> = new Map(
  SETTING_ROWS.flatMap(({ name, aliases }) =>
    [name, ...aliases].map((spelled) => [spelled, camelCase(name)] as const),
  ),
)
/** Commands such as `raftbase member update n1 --peer-urls …` are matched to leave them intact. */
const COMMAND_OR_FLAG = /raftbase [a-z][^:;)]*|(?<![\w-])--?([a-z][a-z0-9-]*[a-z0-9])/g

/** `-client-url` and `--listen-client-urls` become `clientUrl`. */
export function withoutFlags(text: string): string {
  return text.replaceAll(COMMAND_OR_FLAG, (found: string, flag: string | undefined) => {
    return (flag === undefined ? undefined : NAMES.get(flag)) ?? found
  })
}

/** Returns the option name for a setting that an error names, with or without leading dashes. */
export function fieldOf(setting: string): string {
  return NAMES.get(setting.replace(/^-+/, '')) ?? setting
}

export function camelCase(name: string): string {
  return name.replaceAll(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
}
