// The etcd version that a member announces, from which clients derive the features that they may
// use. An environment variable can set another version, to test a client against it. That changes
// what the whole process reports, but not its behavior.

import type { ConfigProblem } from '../../../lib/config/config.ts'

const VARIABLE = 'RAFTBASE_ETCD_VERSION'
const FORM = /^3\.(0|[1-9][0-9]?)\.(0|[1-9][0-9]{0,2})$/
const GIVEN = process.env[VARIABLE] ?? ''

export const ETCD_VERSION = FORM.test(GIVEN) ? GIVEN : '3.7.0'
/** The version of the cluster and its storage, which have no patch releases. */
export const ETCD_CLUSTER_VERSION = ETCD_VERSION.replace(/[0-9]+$/, '0')

/** Returns a problem only if the variable is set to something that is not a version. */
export function etcdVersionProblems(): readonly ConfigProblem[] {
  if (GIVEN === '' || FORM.test(GIVEN)) return []
  const reason = 'is not an etcd version'
  return [{ kind: 'refused', field: VARIABLE, given: GIVEN, reason, accepted: 'one like 3.6.8' }]
}
