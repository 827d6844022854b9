// The entry point of the thread that a client starts at its exit, to revoke its leases.

import { workerData } from 'node:worker_threads'
import { type Access, dial } from '../../../client/dial.ts'
import { type Revocation, revokeAll } from './revocation.ts'

export interface ReleaseData extends Revocation, Pick<Access, 'credentials' | 'account'> {
  readonly endpoints: readonly string[]
  /** This stands for discovery's `checkServerIdentity`, because a function cannot be copied. */
  readonly acceptsAnyHost: boolean
}

const data = workerData as ReleaseData
const identity = data.acceptsAnyHost ? { checkServerIdentity: () => undefined } : {}
const access = { account: data.account, credentials: { ...data.credentials, ...identity } }
const clients = data.endpoints.map((endpoint) => dial([endpoint], access))

void revokeAll(data, clients)
