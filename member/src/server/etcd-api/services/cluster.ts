// etcd's Cluster service lists and changes the members. The rules are in
// store/node/cluster/change-rules.ts, and this file translates their refusals into etcd's statuses.

import { parsePeerUrl } from '../../../config/address.ts'
import { CLUSTER_MEMBERS_MAX } from '../../../config/limits.ts'
import type {
  ChangeRefusal,
  ClusterRequest,
  ServingMember,
  EtcdMemberView,
} from '../../../store/node/facade.ts'
import * as wire from '../../../wire/cluster.gen.ts'
import type { Writer } from '../../../wire/writer.ts'
import { NOT_FOR_LEARNERS } from '../error-map.ts'
import { externalUrls } from '../external-urls.ts'
import type { Method } from '../service-context.ts'
import { type Status, status } from '../../../net/grpc/status.ts'
import { type UnaryCall, unary } from '../unary.ts'

type MemberId = ServingMember['memberId']

/** The responses of this service have no revision. */
const NO_REVISION = 0
/** A member can announce at most this many URLs to its peers. */
const PEER_URLS_MAX = 8

const BAD_URLS: Status = {
  ...status('invalidArgument', 'etcdserver: given member URLs are invalid'),
  hint: `give 1 to ${PEER_URLS_MAX} peer URLs like http://HOST:PORT or https://HOST:PORT`,
}

const REFUSALS: Readonly<Record<ChangeRefusal, Status>> = {
  notFound: status('notFound', 'etcdserver: member not found'),
  peerUrlsExist: status('failedPrecondition', 'etcdserver: Peer URLs already exists'),
  notLearner: status('failedPrecondition', 'etcdserver: can only promote a learner member'),
  learnerBehind: status(
    'failedPrecondition',
    'etcdserver: can only promote a learner member which is in sync with leader',
  ),
  tooManyLearners: status('failedPrecondition', 'etcdserver: too many learner members in cluster'),
  tooManyMembers: status(
    'failedPrecondition',
    `etcdserver: not capable: a cluster has at most ${CLUSTER_MEMBERS_MAX} members: remove one first`,
  ),
  notEnoughStarted: status(
    'unknown',
    'etcdserver: re-configuration failed due to not enough started members',
  ),
  unhealthy: status('unavailable', 'etcdserver: unhealthy cluster'),
  managed: status(
    'failedPrecondition',
    'etcdserver: not capable: an operator manages the members of this cluster: change its RaftCluster instead',
  ),
  needsLevel: status(
    'failedPrecondition',
    'etcdserver: not capable: this needs every member to have started with version 0.2 or later, and in a cluster that 0.1 has made `raftbase finalize` after that; `raftbase member` works meanwhile',
  ),
}

export const memberList: Method = (request, services) => {
  function respond(call: UnaryCall<wire.MemberListRequest>, member: ServingMember): void {
    const { exposure } = services
    const listed = member.clusterChanges.listedMembers()
    const ownUrl = listed.find(({ id }) => id === member.memberId)?.clientUrls[0]
    const urls = exposure && ownUrl ? externalUrls(request, exposure, ownUrl) : undefined
    // A member that has never started has no URLs for any caller.
    const members = listed.map((one) =>
      toMember(urls && one.clientUrls.length > 0 ? { ...one, clientUrls: urls } : one),
    )
    const w = call.newResponse(NO_REVISION)
    wire.writeMemberListResponse(w, { header: undefined, members })
    call.respond(w)
  }
  return unary<wire.MemberListRequest>({
    decode: wire.decodeMemberListRequest,
    begin(call, member) {
      if (call.request.linearizable) call.read()
      else if (member.isLearner) call.end(NOT_FOR_LEARNERS)
      else respond(call, member)
    },
    confirmed: respond,
  })(request, services)
}

export const memberAdd = changeMethod({
  decode: wire.decodeMemberAddRequest,
  read({ peerURLs, isLearner }) {
    const peerUrls = readPeerUrls(peerURLs)
    return peerUrls && { action: 'add', peerUrls, isLearner }
  },
  write: wire.writeMemberAddResponse,
})

export const memberUpdate = changeMethod({
  decode: wire.decodeMemberUpdateRequest,
  read({ ID, peerURLs }) {
    const peerUrls = readPeerUrls(peerURLs)
    return peerUrls && { action: 'update', id: idText(ID), peerUrls }
  },
  write: wire.writeMemberUpdateResponse,
})

export const memberPromote = changeMethod({
  decode: wire.decodeMemberPromoteRequest,
  read: ({ ID }) => ({ action: 'promote', id: idText(ID) }),
  write: wire.writeMemberPromoteResponse,
})

export const memberRemove = changeMethod({
  decode: wire.decodeMemberRemoveRequest,
  read: ({ ID }) => ({ action: 'remove', id: idText(ID) }),
  write: wire.writeMemberRemoveResponse,
})

/** Returns a member ID as the number that clients use. */
export function idNumber(id: string): bigint {
  return BigInt(`0x${id}`)
}

function idText(id: bigint): MemberId {
  return id.toString(16).padStart(16, '0') as MemberId
}

interface ChangeMethod<Request> {
  readonly decode: (bytes: Uint8Array) => Request
  /** Returns undefined if the request's URLs are invalid. */
  readonly read: (request: Request) => ClusterRequest | undefined
  /** The responses of the other methods have a subset of MemberAddResponse's fields. */
  readonly write: (w: Writer, response: wire.MemberAddResponse) => void
}

function changeMethod<Request>({ decode, read, write }: ChangeMethod<Request>): Method {
  async function change(
    call: UnaryCall<Request>,
    { clusterChanges, firstLevel }: ServingMember,
    request: ClusterRequest,
  ): Promise<void> {
    const deadlineMs = call.clock.monotonicMs() + call.timeoutMs
    if (request.action === 'add') await new Promise<void>((resolve) => firstLevel.wait(resolve))
    const timeoutMs = deadlineMs - call.clock.monotonicMs()
    const outcome = await clusterChanges.change(request, { timeoutMs, caller: call.caller })
    if (outcome.refusal !== undefined) return call.end(REFUSALS[outcome.refusal])
    const ID = idNumber(outcome.id)
    // A member that has removed itself may still be in its own list.
    const members = clusterChanges
      .listedMembers()
      .map(toMember)
      .filter((one) => request.action !== 'remove' || one.ID !== ID)
    const w = call.newResponse(NO_REVISION)
    write(w, { header: undefined, member: members.find((one) => one.ID === ID), members })
    call.respond(w)
  }
  return unary<Request>({
    decode,
    begin(call, member) {
      const request = read(call.request)
      if (member.isLearner) call.end(NOT_FOR_LEARNERS)
      else if (request === undefined) call.end(BAD_URLS)
      else change(call, member, request).catch((error: unknown) => call.failed(error))
    },
  })
}

/** Returns the URLs in canonical form and sorted, or undefined unless all of them are valid. */
function readPeerUrls(texts: readonly string[]): readonly string[] | undefined {
  if (texts.length === 0 || texts.length > PEER_URLS_MAX) return undefined
  const urls = new Set<string>()
  for (const text of texts) {
    const parsed = parsePeerUrl(text.trim())
    if (!parsed.ok) return undefined
    urls.add(parsed.value)
  }
  return [...urls].toSorted()
}

/** Clients assume that a member without a name has never started, and send it no requests. */
function toMember(member: EtcdMemberView): wire.Member {
  return {
    ID: idNumber(member.id),
    name: member.hasStarted ? member.name : '',
    peerURLs: member.peerUrls,
    clientURLs: member.clientUrls,
    isLearner: member.isLearner,
  }
}
