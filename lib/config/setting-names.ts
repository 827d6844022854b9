// Resolves a flag, variable or file key to its setting, and suggests a setting for a typo.

import { suggest } from './suggest.ts'

/**
 * The names of one setting, in kebab-case. `client-url` stands for `-client-url`,
 * `RAFTBASE_CLIENT_URL` and the file key `"client-url"`.
 */
export interface SettingNames {
  readonly name: string
  readonly aliases: readonly string[]
  /** A switch takes no value (`-help`); it exists on the command line only. */
  readonly isSwitch?: boolean
  /** `-flag` alone means `-flag=true`; environment and file say true or false. */
  readonly isBoolean?: boolean
}

export class SpelledNames {
  readonly #settings = new Map<string, SettingNames>()
  /** The settings by their names reduced to letters and digits. */
  readonly #squashed = new Map<string, SettingNames>()
  readonly #unsupported: ReadonlySet<string>

  constructor(settings: readonly SettingNames[], unsupported: ReadonlySet<string>) {
    this.#unsupported = unsupported
    for (const setting of settings) {
      for (const name of [setting.name, ...setting.aliases]) {
        this.#settings.set(name, setting)
        this.#squashed.set(squash(name), setting)
      }
    }
  }

  find(name: string): SettingNames | undefined {
    return this.#settings.get(name)
  }

  /** Like `find`, but also accepts spellings such as `data_dir`, `dataDir` and `DATA-DIR`. */
  findLeniently(name: string): SettingNames | undefined {
    return this.find(name) ?? this.#squashed.get(squash(name))
  }

  isUnsupported(name: string): boolean {
    return this.#unsupported.has(name) || this.#unsupported.has(name.replaceAll('_', '-'))
  }

  suggestion(name: string): string | undefined {
    return suggest(name, this.#settings.keys())
  }
}

function squash(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
}
