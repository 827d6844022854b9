// Reads the settings with which a command finds the instances of a cluster that uses discovery.
// The secret has no flag, because other users of a machine can see command lines.

import { parseLeniently, unwrap } from '../../../../../lib/config/typed-text.ts'
import { BASE_PORT_DEFAULT } from '../../../server/discovery/addresses.ts'
import { isGuessable } from '../../../server/discovery/guessable-secret.ts'
import { parseBasePort, parseNames } from '../../../server/discovery/names.ts'
import { ANY_HOST, credentialsFrom, parseSecrets } from '../../../server/discovery/secret.ts'
import type { ClientTls } from '../../../client/rest-client/credentials.ts'
import { readClientTls } from '../client/tls.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { CommandSetting } from '../command.ts'

const SECRET = 'RAFTBASE_SECRET'
const TLS_FLAGS = ['cacert', 'cert', 'key']

export const DISCOVERY_SETTINGS: readonly CommandSetting[] = [
  {
    name: 'discover',
    aliases: [],
    help: `name of the instances of a cluster that uses discovery; needs ${SECRET}, or -cacert, -cert and -key`,
    fallback: 'none',
    accepted: 'a DNS name, or names or addresses separated by commas',
    isInEnvironment: true,
  },
  {
    name: 'base-port',
    aliases: [],
    help: 'first of the four ports of each instance of -discover',
    fallback: String(BASE_PORT_DEFAULT),
    accepted: 'a port',
    isInEnvironment: true,
  },
]

/** A flag wins over a variable. Between equals, the endpoints win. */
export function usesDiscovery(flags: CommandFlags): boolean {
  const [discover, endpoints] = [flags.given('discover'), flags.given('endpoints')]
  if (endpoints === undefined) return discover !== undefined
  return discover?.source === 'flag' && endpoints.source !== 'flag'
}

/** Returns undefined if the command does not use discovery. */
export function readNames(flags: CommandFlags): readonly string[] | undefined {
  if (!usesDiscovery(flags)) {
    if (flags.given('base-port')?.source === 'flag' && !flags.isGiven('discover')) {
      flags.refuse({ field: '-base-port', reason: 'needs -discover as well' })
    }
    return undefined
  }
  const basePort = flags.read('base-port', BASE_PORT_DEFAULT, parseBasePort)
  return flags.read('discover', [], (text) => parseNames(text, basePort))
}

export function usesGuessableSecret(flags: CommandFlags): boolean {
  const secrets = parseLeniently(unwrap(process.env[SECRET] ?? ''), parseSecrets)
  return flags.fieldsOf(TLS_FLAGS).length === 0 && secrets.ok && secrets.value.some(isGuessable)
}

/** Files win over the secret, which also opens an instance that -endpoints names. */
export function readTlsOrSecret(flags: CommandFlags): ClientTls {
  const files = readClientTls(flags)
  const fileCount = flags.fieldsOf(TLS_FLAGS).length
  const text = unwrap(process.env[SECRET] ?? '')
  const secrets = parseLeniently(text, parseSecrets)
  if (fileCount === 0 && secrets.ok) {
    const { ca, cert, key } = credentialsFrom(secrets.value)
    return { ca: Buffer.from(ca), cert: Buffer.from(cert), key: Buffer.from(key), ...ANY_HOST }
  }
  if (!usesDiscovery(flags)) return files
  if (fileCount === 0 && !secrets.ok) {
    const missing =
      'is missing: set it to the secret of the instances, or give -cacert, -cert and -key'
    flags.refuse({ field: SECRET, reason: text === '' ? missing : secrets.reason })
  } else if (fileCount < TLS_FLAGS.length) {
    const reason = `needs all of -cacert, -cert and -key, or ${SECRET} and none of them`
    flags.refuse({ field: flags.given('discover')!.field, reason })
  }
  return { ...files, ...ANY_HOST }
}
