// The bootstrap requests of a member with an empty disk. Before it forms a cluster, it asks whether
// its peers have seen it before. Before it joins one, it asks for the membership. Each is a plain
// HTTP request to a peer URL, because the member has no membership or links yet.

import { Buffer } from 'node:buffer'
import type { Timers } from '../../../../lib/clock.ts'
import { NAME_LENGTH_MAX } from '../../config/limits.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { type PeerNetwork, requestOn, type ServerResponse } from './socket.ts'

export const MEMBER_PATH = '/raftbase/member'
export const CLUSTER_PATH = '/raftbase/cluster'
/** This fits the longest response: 32 members with 8 URLs each. */
const RESPONSE_BYTES_MAX = 128 * 1024

export interface MemberQueryResponse {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  /** True if the responder has evidence that the member has participated in this cluster. */
  readonly takenPart: boolean
  /** Set if the responder's log is as empty as that of a new cluster. Members of 0.1.0 omit it. */
  readonly isBlank?: true
}

/** The membership that the responder has applied. */
export interface ClusterView {
  /** The index of the latest change. Among several responses, the highest one wins. */
  readonly epoch: number
  readonly members: readonly {
    readonly id: MemberId
    readonly name: string
    readonly role: 'voter' | 'learner'
    readonly peerUrls: readonly string[]
    /**
     * True if the member has recorded a start. With this ID, an empty disk then means a lost one.
     */
    readonly hasStarted: boolean
  }[]
  /** Present only while a member added without a name, which lacks the token, has yet to start. */
  readonly token?: string
  /** The feature level. Releases up to 0.2.0 leave it out. */
  readonly level?: number
}

export interface ClusterQueryResponse extends ClusterView {
  readonly clusterId: string
}

/** Returns the member that the request is about, or undefined for another request target. */
export function queriedMember(target: string): MemberId | undefined {
  const match = /^\/raftbase\/member\?id=([0-9a-f]{16})$/.exec(target)
  return match === null ? undefined : (match[1] as MemberId)
}

export function sendResponse(
  response: ServerResponse,
  answer: MemberQueryResponse | ClusterQueryResponse,
): void {
  const body = Buffer.from(JSON.stringify(answer))
  response.writeHead(200, {
    Connection: 'close',
    'Content-Type': 'application/json',
    'Content-Length': body.length,
  })
  response.end(body)
}

interface QueryOptions {
  readonly url: string
  readonly network: PeerNetwork
  readonly timers: Timers
  readonly timeoutMs: number
}

/** Resolves with undefined if no member responds in time, for whatever reason. Never rejects. */
export async function queryMember(
  options: QueryOptions & { readonly about: MemberId },
): Promise<MemberQueryResponse | undefined> {
  return readMember(await get(options, `${MEMBER_PATH}?id=${options.about}`))
}

/** Requests the membership, and fails like {@link queryMember}. */
export async function queryCluster(
  options: QueryOptions,
): Promise<ClusterQueryResponse | undefined> {
  return readCluster(await get(options, CLUSTER_PATH))
}

/** Resolves with the response's unvalidated JSON, or with undefined on any failure. */
function get({ url, network, timers, timeoutMs }: QueryOptions, path: string): Promise<unknown> {
  return new Promise((resolve) => {
    const parsed = new URL(url)
    const socket = network.connect(parsed)
    const end = (answer: unknown): void => {
      timer.cancel()
      socket.destroy()
      resolve(answer)
    }
    const timer = timers.after(timeoutMs, () => end(undefined))
    const headers = { Connection: 'close' }
    const request = requestOn(socket, { url: parsed, method: 'GET', path, headers })
    socket.on('error', () => end(undefined))
    request.on('error', () => end(undefined))
    request.on('response', (response) => {
      const chunks: Buffer[] = []
      let bytes = 0
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length
        if (bytes > RESPONSE_BYTES_MAX) end(undefined)
        else chunks.push(chunk)
      })
      response.on('error', () => end(undefined))
      response.on('end', () => {
        end(response.statusCode === 200 ? parse(Buffer.concat(chunks)) : undefined)
      })
    })
    request.end()
  })
}

function parse(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'))
  } catch {
    // The responder is not a raftbase member.
    return undefined
  }
}

function readCluster(value: unknown): ClusterQueryResponse | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { clusterId, epoch, members, token, level } = value as Record<string, unknown>
  if (!isId(clusterId) || !Number.isSafeInteger(epoch) || !Array.isArray(members)) return undefined
  if (!members.every(isClusterMember)) return undefined
  const answer = {
    clusterId,
    epoch: epoch as number,
    members,
    ...(typeof level === 'number' ? { level } : {}),
  }
  return typeof token === 'string' ? { ...answer, token } : answer
}

function isClusterMember(value: unknown): value is ClusterView['members'][number] {
  if (typeof value !== 'object' || value === null) return false
  const { id, name, role, peerUrls, hasStarted } = value as Record<string, unknown>
  const hasUrls = Array.isArray(peerUrls) && peerUrls.every((url) => typeof url === 'string')
  if (!isId(id) || typeof name !== 'string' || !hasUrls) return false
  return (role === 'voter' || role === 'learner') && typeof hasStarted === 'boolean'
}

function readMember(value: unknown): MemberQueryResponse | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { clusterId, memberId, name, takenPart, isBlank } = value as Record<string, unknown>
  if (!isId(clusterId) || !isId(memberId) || typeof name !== 'string') return undefined
  if (typeof takenPart !== 'boolean') return undefined
  const ids = { clusterId, memberId: memberId as MemberId }
  const said = { ...ids, name: name.slice(0, NAME_LENGTH_MAX), takenPart }
  return isBlank === true ? { ...said, isBlank } : said
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)
}
