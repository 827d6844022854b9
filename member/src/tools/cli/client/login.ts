// Reads the user of a command from --user, --password and --password-file. No message here ever
// shows a password.

import { variable } from '../../../../../lib/config/config.ts'
import { readTextFile, UnreadableFile } from '../../../../../lib/config/text-file.ts'
import type { Parsed } from '../../../../../lib/config/typed-text.ts'
import { parsePath } from '../../../config/setting-values.ts'
import { ENVIRONMENT_PREFIX } from '../../../config/settings.ts'
import type { ClientLogin } from '../../../client/rest-client/credentials.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { CommandSetting } from '../command.ts'

const PASSWORD_FILE_BYTES_MAX = 4096

export const LOGIN_SETTINGS: readonly CommandSetting[] = [
  {
    name: 'user',
    aliases: [],
    help: 'user to log in as, if authentication is enabled',
    fallback: 'the common name of --cert',
    accepted: 'NAME or NAME:PASSWORD',
    isInEnvironment: true,
  },
  {
    name: 'password',
    aliases: [],
    help: 'password of --user; other users of this machine can see command lines',
    fallback: 'none',
    accepted: 'any text',
    isInEnvironment: true,
  },
  {
    name: 'password-file',
    aliases: [],
    help: 'file with the password of --user',
    fallback: 'none',
    accepted: 'a file with one line',
    isInEnvironment: true,
  },
]

/**
 * Returns undefined if no user is given or a problem was recorded. A password in a flag takes
 * precedence over one in the environment. The names of the flags begin with `prefix`.
 */
export function readClientLogin(flags: CommandFlags, prefix = ''): ClientLogin | undefined {
  const [user, typed, file] = LOGIN_SETTINGS.map(({ name }) => flags.given(prefix + name))
  if (user === undefined) {
    const stray = typed ?? file
    if (stray !== undefined)
      flags.refuse({ field: stray.field, reason: `needs -${prefix}user as well` })
    return undefined
  }
  const colon = user.text.indexOf(':')
  const name = colon === -1 ? user.text : user.text.slice(0, colon)
  const sources = [colon === -1 ? undefined : user, typed, file].filter((one) => one !== undefined)
  const ofFlags = sources.filter(({ source }) => source === 'flag')
  const [chosen, second] = ofFlags.length > 0 ? ofFlags : sources
  if (name === '') {
    flags.refuse({ field: user.field, reason: 'has no name', accepted: 'NAME or NAME:PASSWORD' })
  } else if (chosen === undefined) {
    const others = `-${prefix}password-file or ${variable(ENVIRONMENT_PREFIX, `${prefix}password`)}`
    flags.refuse({
      field: user.field,
      reason: `needs a password: write NAME:PASSWORD, or give ${others}`,
    })
  } else if (second !== undefined) {
    const reason = `gives a password, and so does ${chosen.field}: leave one of them out`
    flags.refuse({ field: second.field, reason })
  } else if (chosen === file) {
    return { user: name, password: flags.read(`${prefix}password-file`, '', readPasswordFile) }
  } else {
    // The password is used as typed, because quotes and spaces may be part of it.
    const text = chosen.typed ?? chosen.text
    const isWrapped = chosen === user && !text.startsWith(`${name}:`)
    const whole = isWrapped ? chosen.text : text
    return { user: name, password: chosen === user ? whole.slice(colon + 1) : whole }
  }
  return undefined
}

/** Ignores trailing line breaks, which editors add. */
function readPasswordFile(text: string): Parsed<string> {
  const path = parsePath(text, process.cwd())
  if (!path.ok) return path
  try {
    const password = readTextFile(path.value, PASSWORD_FILE_BYTES_MAX).replace(/[\r\n]+$/, '')
    if (password === '') return { ok: false, reason: 'is empty: write the password into it' }
    if (/[\r\n]/.test(password)) return { ok: false, reason: 'has more than one line' }
    return { ok: true, value: password }
  } catch (error) {
    if (error instanceof UnreadableFile) return { ok: false, reason: error.message }
    throw error
  }
}
