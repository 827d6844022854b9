// The version of etcd that a member announces: clients look at it for what they may ask. A variable can name another one, to try a
// client against it. That changes what the whole process says, and nothing that it does.

import type { ConfigProblem } from '../../../lib/config/config.ts'

const VARIABLE = 'RAFTBASE_ETCD_VERSION'
const FORM = /^3\.(0|[1-9][0-9]?)\.(0|[1-9][0-9]{0,2})$/
const GIVEN = process.env[VARIABLE] ?? ''

export const ETCD_VERSION = FORM.test(GIVEN) ? GIVEN : '3.7.0'
/** Of the cluster and its storage, which have no patch releases. */
export const ETCD_CLUSTER_VERSION = ETCD_VERSION.replace(/[0-9]+$/, '0')

/** None unless the variable has something that is no version. */
export function etcdVersionProblems(): readonly ConfigProblem[] {
  if (GIVEN === '' || FORM.test(GIVEN)) return []
  const reason = 'is not an etcd version'
  return [{ kind: 'refused', field: VARIABLE, given: GIVEN, reason, accepted: 'one like 3.6.8' }]
}
