// Finds the peers of a member after all have moved to other hosts at once. A member publishes its
// new address through the log, which needs a majority that can reach each other. So while it has no
// leader, it asks the endpoints of `join` which member runs there, and dials that host too.

import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { RunningMember } from '../../../server/boot/server.ts'
import type { Credentials } from '../../../client/credentials.ts'
import { dial } from '../../../client/dial.ts'
import { STATUS } from '../../../client/methods.ts'
import { idText } from '../../membership.ts'

const ASK_TIMEOUT_MS = 1500

export interface JoinEndpoints {
  readonly urls: readonly string[]
  readonly credentials: Credentials
}

/** Never rejects. */
export async function findMovedPeers(
  node: RunningMember['node'],
  { urls, credentials }: JoinEndpoints,
  { log, signal }: { readonly log: Logger; readonly signal: AbortSignal },
): Promise<void> {
  const { leader, clusterId, members } = node.status()
  if (leader !== undefined) return
  const found = new Map<string, readonly string[]>()
  const ask = async (endpoint: string): Promise<void> => {
    const rpc = dial([endpoint], { credentials })
    const call = { timeoutMs: ASK_TIMEOUT_MS, isLocal: true, signal }
    const { header } = await rpc.call(STATUS, {}, call).finally(() => rpc.close())
    if (header === undefined || idText(header.clusterId) !== clusterId) return
    const peer = members.find(({ id }) => id === idText(header.memberId))
    if (peer === undefined) return
    // With TLS, the recorded host decides which certificate may speak for a member.
    const plain = peer.peerUrls.filter((url) => url.startsWith('http://'))
    const { hostname } = new URL(endpoint)
    found.set(
      peer.id,
      plain.map((url) => `http://${hostname}:${new URL(url).port || 80}`),
    )
  }
  await Promise.all(
    urls.map((url) =>
      ask(url).catch((err: unknown) => log.debug({ err, url }, 'endpoint of join not identified')),
    ),
  )
  if (found.size > 0) node.member?.suggestPeerUrls(found)
}
