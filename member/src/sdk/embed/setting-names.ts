// Settings as a program writes them, where a member speaks of the flags of its command line.

import { MEMBER_SETTINGS, type Setting } from '../../config/settings.ts'

const NAMES: ReadonlyMap<string, string> = new Map(
  (MEMBER_SETTINGS as readonly Setting[]).flatMap(({ name, aliases }) =>
    [name, ...aliases].map((spelled) => [spelled, camelCase(name)] as const),
  ),
)
/** `raftbase member update n1 --peer-urls …` is to be typed as it stands. */
const COMMAND_OR_FLAG = /raftbase [a-z][^:;)]*|(?<![\w-])--?([a-z][a-z0-9-]*[a-z0-9])/g

/** `-client-url` and `--listen-client-urls` become `clientUrl`. */
export function withoutFlags(text: string): string {
  return text.replaceAll(COMMAND_OR_FLAG, (found: string, flag: string | undefined) => {
    return (flag === undefined ? undefined : NAMES.get(flag)) ?? found
  })
}

/** A setting as an error names it, with a dash or without, as the program names it. */
export function fieldOf(setting: string): string {
  return NAMES.get(setting.replace(/^-+/, '')) ?? setting
}

export function camelCase(name: string): string {
  return name.replaceAll(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
}
