// Variables of etcd, which raftbase does not read. A unit that was made for etcd has them, and without a word its three members
// would be three clusters of one, each with its data in another place than it was told. Pure.

import { type ConfigWarning, variable } from '../../../lib/config/config.ts'
import { ENVIRONMENT_PREFIX, MEMBER_SETTINGS, type Setting } from './settings.ts'

const SETTINGS: readonly Setting[] = MEMBER_SETTINGS

/** Those that would set something that nobody has set otherwise. */
export function etcdVariables(
  environment: Readonly<Record<string, string | undefined>>,
  isGiven: (setting: string) => boolean,
): readonly ConfigWarning[] {
  return SETTINGS.flatMap(({ name, aliases }) => {
    if (isGiven(name)) return []
    const fields = [name, ...aliases].map((spelling) => variable('ETCD_', spelling))
    const field = fields.find((one) => (environment[one] ?? '') !== '')
    return field === undefined ? [] : [{ field, meant: variable(ENVIRONMENT_PREFIX, name) }]
  })
}
