// Warns of etcd's environment variables, which raftbase does not read. A unit file that was written
// for etcd has them. Without a warning, its three members would silently become three clusters of
// one, each with its data in an unintended place. This module does no I/O.

import { type ConfigWarning, variable } from '../../../lib/config/config.ts'
import { ENVIRONMENT_PREFIX, SETTING_ROWS } from './settings.ts'

/** Returns a warning for each etcd variable whose setting was not given in another way. */
export function etcdVariables(
  environment: Readonly<Record<string, string | undefined>>,
  isGiven: (setting: string) => boolean,
): readonly ConfigWarning[] {
  return SETTING_ROWS.flatMap(({ name, aliases }) => {
    if (isGiven(name)) return []
    const fields = [name, ...aliases].map((spelling) => variable('ETCD_', spelling))
    const field = fields.find((one) => (environment[one] ?? '') !== '')
    return field === undefined ? [] : [{ field, meant: variable(ENVIRONMENT_PREFIX, name) }]
  })
}
