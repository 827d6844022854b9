// The two ways in which the processes of an application find each other, and how a test reaches them.

import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { json } from 'node:stream/consumers'
import { MEMBER_ARGS_VARIABLE } from '../../../../lib/contracts/application.ts'
import { connect, type ConnectedCluster } from '../../../../member/src/sdk/index.ts'
import { addressOf, urlOf } from '../../../../member/src/server/discovery/addresses.ts'
import { ANY_HOST, credentialsFrom } from '../../../../member/src/server/discovery/secret.ts'
import { BASE_PORT } from '../../../member/server/discovery/platform.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import type { MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'

export interface Hosts {
  connect(): ConnectedCluster
  /** Resolves with the body of a REST response, whatever its status. */
  ask(member: MemberProcess, method: 'GET' | 'POST', path: string): Promise<unknown>
}

export function withDiscovery({ members }: ProcessCluster): Hosts {
  const subnet = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
  const hostOf = (member: MemberProcess): string => `${subnet}.${members.indexOf(member) + 1}`
  const discover = members.map(hostOf)
  const secret = randomBytes(32).toString('hex')
  const tls = { ...credentialsFrom([secret]), ...ANY_HOST }
  for (const member of members) {
    member.environment = {
      RAFTBASE_DISCOVER: discover.join(),
      RAFTBASE_SECRET: secret,
      RAFTBASE_LISTEN_HOST: hostOf(member),
      RAFTBASE_BASE_PORT: String(BASE_PORT),
      RAFTBASE_DATA_DIR: member.dataDir,
    }
    // ProcessCluster tunes the allocator as raftbase's image does, which an application does not.
    member.launcher = [...member.launcher, 'env', '-u', 'MALLOC_ARENA_MAX']
  }
  return {
    connect: () => connect({ discover, secret, basePort: BASE_PORT }),
    ask: (member, method, path) =>
      ask(urlOf(addressOf(hostOf(member), BASE_PORT), 'api') + path, { method, ...tls }),
  }
}

/** Configures the members as the operator and `raftbase dev` do. */
export function withManagedMembers(cluster: ProcessCluster): Hosts {
  for (const member of cluster.members) {
    member.environment = { [MEMBER_ARGS_VARIABLE]: JSON.stringify(cluster.flags(member)) }
  }
  return {
    connect: () => connect({ endpoints: `http://127.0.0.1:${cluster.members[0]!.clientPort}` }),
    ask: ({ api }, method, path) => ask(api + path, { method }),
  }
}

async function ask(url: string, options: object): Promise<unknown> {
  const request = url.startsWith('https:') ? secureRequest : plainRequest
  const sent = request(url, { ...options, agent: false, signal: AbortSignal.timeout(DEADLINE_MS) })
  const [response] = await once(sent.end(), 'response')
  return json(response as IncomingMessage)
}
