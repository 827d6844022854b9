// The types and parser of membership.json, which the operator writes and members read at startup
// and on every change. The file guides bootstrap and joining. A member with data follows its log
// instead, and obeys the file only where it fences members.
//
//    { "schema": 1, "cluster": "prod/demo", "token": "9c1e…", "phase": "Running",
//      "clusterId": "9f3c…", "epoch": 14,
//      "initialCluster": "demo-0=http://demo-0.demo-peer.prod.svc:2380,…",
//      "members": [ { "name": "demo-0", "ordinal": 0, "incarnation": 1, "raftId": "a1…",
//                     "state": "Voter", "peerUrl": "http://demo-0.demo-peer.prod.svc:2380" } ] }

import { type Exposure, isExposure } from './exposure.ts'
import { clusterIdOf, describeInitialCluster, memberIdOf } from './identity.ts'
import { parseJson } from '../config/json-text.ts'
import {
  type Parsed,
  parseLeniently,
  parseBoolean,
  parseInteger,
  parseWord,
  splitList,
} from '../config/typed-text.ts'
import { isRecord } from '../record.ts'

const MEMBERSHIP_SCHEMA = 1
/** A file of 32 members is far smaller. */
export const MEMBERSHIP_BYTES_MAX = 256 * 1024

const MEMBERS_MAX = 64
const PROBLEMS_MAX = 8

const MEMBERSHIP_PHASES = ['Bootstrapping', 'Running', 'Recovering'] as const
/**
 * - Bootstrapping: The listed voters form a new cluster, unless a peer already belongs to one.
 * - Running: The cluster exists. A member without data joins it or waits.
 * - Recovering: No member participates, and the survivor in `recovery` prepares a new cluster.
 */
export type MembershipPhase = (typeof MEMBERSHIP_PHASES)[number]

const MEMBERSHIP_STATES = ['Voter', 'Learner'] as const
type MembershipState = (typeof MEMBERSHIP_STATES)[number]

export interface MembershipEntry {
  readonly name: string
  readonly ordinal: number
  /** Starts at 1, and increases with each replacement disk for this name. */
  readonly incarnation: number
  /** The result of `memberIdOf` for token, name and incarnation. It is verified if present. */
  readonly raftId?: string
  readonly state: MembershipState
  /** The exact URL that this member advertises to its peers. */
  readonly peerUrl: string
}

/**
 * Requests one member to form a new cluster. `recoveredClusterIdOf` derives that cluster's ID from
 * the old ID and this request.
 */
export interface RecoveryOrder {
  readonly requestId: string
  /** The name of one of the members. */
  readonly survivor: string
  /**
   * The end of the survivor's log, as the survivor reported it. It rejects the request if its log
   * ends elsewhere, so a stale request is harmless.
   */
  readonly lastLogTerm: number
  readonly lastIndex: number
}

export interface MembershipDocument {
  readonly schema: typeof MEMBERSHIP_SCHEMA
  /** The namespace and name, for display. */
  readonly cluster: string
  /** `-initial-cluster-token` of every member. */
  readonly token: string
  readonly phase: MembershipPhase
  /**
   * In phase Bootstrapping, true once a majority has formed the cluster. The other initial members
   * may still start, but one with an empty disk cannot bootstrap by itself. A majority of the
   * others must confirm that they have never seen it.
   */
  readonly formed?: boolean
  /**
   * In phase Bootstrapping, true if the initial members start from a restored snapshot. A member
   * with an empty disk then waits.
   */
  readonly restored?: boolean
  /**
   * Applies in phase Recovering, where `clusterId` is the lost cluster's. Other phases ignore it.
   */
  readonly recovery?: RecoveryOrder
  /**
   * 16 hex digits, required in phase Running. Before that, `clusterIdOf` predicts it, unless the
   * cluster is restored.
   */
  readonly clusterId?: string
  /**
   * Increases with every change of this document. A member's status reports the epoch it has read.
   */
  readonly epoch: number
  /** The initial members as `NAME=URL,…`. It never changes. */
  readonly initialCluster: string
  /** All current members, including those that are about to join as learners. */
  readonly members: readonly MembershipEntry[]
  /** The names of the members that are about to stop serving, and send their clients away. */
  readonly draining?: readonly string[]
  /** True if another cluster has taken this one's place in its archive. Members then refuse writes. */
  readonly replaced?: boolean
  /** This is present if the cluster is reachable from outside Kubernetes. */
  readonly exposure?: Exposure
}

export type ParsedMembership =
  | { readonly ok: true; readonly document: MembershipDocument }
  /** The first few problems, each of which names its field. */
  | { readonly ok: false; readonly problems: readonly string[] }

/** Validates all that a member relies on. It ignores unknown fields from newer operators. */
export function parseMembership(text: string): ParsedMembership {
  if (text.length > MEMBERSHIP_BYTES_MAX) return refused(['the file is too large'])
  const json = parseJson(text)
  // The file is truncated or not JSON. The member retries when the file changes.
  if (!json.ok) return refused([`the file ${json.reason}`])
  if (!isRecord(json.value)) return refused(['the file is not a JSON object'])
  const value = normalize(json.value)
  if (value['schema'] !== MEMBERSHIP_SCHEMA) {
    return refused([`schema: is ${describe(value['schema'])}, this version reads 1`])
  }
  const problems = [
    ...problemsOfDocument(value),
    ...problemsOfMembers(value['members']),
    ...problemsOfRecovery(value['recovery']),
  ]
  if (problems.length > 0) return refused(problems)
  const document = value as unknown as MembershipDocument
  const contradictions = contradictionsOf(document)
  return contradictions.length > 0 ? refused(contradictions) : { ok: true, document }
}

/** Splits `NAME=URL,…` into names and URLs. A part without `=` has an undefined URL. */
export function splitInitialCluster(
  text: string,
): readonly { readonly name: string; readonly url: string | undefined }[] {
  return splitList(text).map((entry) => {
    const at = entry.indexOf('=')
    if (at < 0) return { name: entry, url: undefined }
    return { name: entry.slice(0, at), url: entry.slice(at + 1) }
  })
}

/** Normalizes phases, states, IDs and counts that have capitals, quotes or stray spaces. */
function normalize(value: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { members, recovery } = value
  if (!Array.isArray(members)) return normalizeFields(value)
  return {
    ...normalizeFields(value),
    ...(isRecord(recovery) ? { recovery: normalizeFields(recovery) } : {}),
    members: members.map((entry) => (isRecord(entry) ? normalizeFields(entry) : entry)),
  }
}

function normalizeFields(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const entries = Object.entries(fields).map(([name, given]) => {
    const parse = typeof given === 'string' ? SPELLINGS[name] : undefined
    const parsed = parse === undefined ? undefined : parseLeniently(String(given), parse)
    return [name, parsed?.ok === true ? parsed.value : given]
  })
  return Object.fromEntries(entries) as Record<string, unknown>
}

const lowerCase = (text: string): Parsed<string> => ({ ok: true, value: text.toLowerCase() })

const SPELLINGS: Readonly<Record<string, (text: string) => Parsed<string | number | boolean>>> = {
  schema: parseInteger,
  phase: parseWord(MEMBERSHIP_PHASES),
  formed: parseBoolean,
  restored: parseBoolean,
  replaced: parseBoolean,
  lastLogTerm: parseInteger,
  lastIndex: parseInteger,
  clusterId: lowerCase,
  epoch: parseInteger,
  ordinal: parseInteger,
  incarnation: parseInteger,
  raftId: lowerCase,
  state: parseWord(MEMBERSHIP_STATES),
}

const FIELDS: Readonly<
  Record<string, { readonly is: (value: unknown) => boolean; problem: string }>
> = {
  cluster: { is: isText(512), problem: 'is not a name' },
  token: { is: isMatch(/^[\x21-\x7e]{1,128}$/), problem: 'is not a cluster token' },
  phase: { is: isOneOf(MEMBERSHIP_PHASES), problem: `is none of ${MEMBERSHIP_PHASES.join(', ')}` },
  epoch: { is: isCount, problem: 'is not a count' },
  initialCluster: { is: isText(64 * 1024), problem: 'is not a string NAME=URL,…' },
  members: { is: Array.isArray, problem: 'is not a list' },
}

const ENTRY_FIELDS: typeof FIELDS = {
  name: { is: isMatch(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/), problem: 'is not a member name' },
  ordinal: { is: isCount, problem: 'is not an ordinal' },
  incarnation: { is: (value) => isCount(value) && value !== 0, problem: 'is not 1 or more' },
  state: { is: isOneOf(MEMBERSHIP_STATES), problem: `is none of ${MEMBERSHIP_STATES.join(', ')}` },
  peerUrl: { is: isPeerUrl, problem: 'is not http://HOST:PORT or https://HOST:PORT' },
}

const RECOVERY_FIELDS: typeof FIELDS = {
  requestId: { is: isText(256), problem: 'is not a string of 1 to 256 characters' },
  survivor: ENTRY_FIELDS['name']!,
  lastLogTerm: { is: isCount, problem: 'is not a term' },
  lastIndex: { is: isCount, problem: 'is not an index' },
}

function problemsOfDocument(value: Readonly<Record<string, unknown>>): string[] {
  const problems = problemsOf(value, FIELDS, '')
  const { clusterId, draining = [] } = value
  if (!Array.isArray(draining) || !draining.every(ENTRY_FIELDS['name']!.is)) {
    problems.push('draining: is not a list of member names')
  }
  if (value['exposure'] !== undefined && !isExposure(value['exposure'])) {
    problems.push('exposure: does not have the lists of strings internalHosts and alternatives')
  }
  for (const flag of ['formed', 'restored', 'replaced']) {
    if (value[flag] !== undefined && typeof value[flag] !== 'boolean') {
      problems.push(`${flag}: is not true or false`)
    }
  }
  if (clusterId !== undefined && !isId(clusterId)) {
    problems.push(`clusterId: is not 16 hex digits (${describe(clusterId)})`)
  }
  if (clusterId === undefined && value['phase'] === 'Running') {
    problems.push('clusterId: is required in phase Running')
  }
  return problems
}

function problemsOfMembers(members: unknown): string[] {
  if (!Array.isArray(members)) return []
  if (members.length === 0) return ['members: is empty']
  if (members.length > MEMBERS_MAX) return [`members: are more than ${MEMBERS_MAX}`]
  return members.flatMap((entry: unknown, position) => {
    const at = `members[${position}]`
    if (!isRecord(entry)) return [`${at}: is not an object`]
    const problems = problemsOf(entry, ENTRY_FIELDS, `${at}.`)
    const { raftId } = entry
    if (raftId !== undefined && !isId(raftId)) problems.push(`${at}.raftId: is not 16 hex digits`)
    return problems
  })
}

function problemsOfRecovery(recovery: unknown): string[] {
  if (recovery === undefined) return []
  if (!isRecord(recovery)) return ['recovery: is not an object']
  return problemsOf(recovery, RECOVERY_FIELDS, 'recovery.')
}

function contradictionsOfRecovery(document: MembershipDocument): string[] {
  const { recovery, phase, clusterId, members } = document
  if (recovery === undefined || phase !== 'Recovering') return []
  if (clusterId === undefined) return ['clusterId: is required with recovery']
  if (members.some(({ name }) => name === recovery.survivor)) return []
  return [`recovery.survivor: ${recovery.survivor} is none of the members`]
}

/** Returns the inconsistencies between fields that are each valid by themselves. */
function contradictionsOf(document: MembershipDocument): string[] {
  const { token, members, phase, initialCluster, clusterId } = document
  const problems = contradictionsOfRecovery(document)
  const names = new Set<string>()
  for (const [position, { name, incarnation, raftId }] of members.entries()) {
    const at = `members[${position}]`
    if (names.has(name)) problems.push(`${at}.name: ${name} appears twice`)
    names.add(name)
    const id = memberIdOf(token, name, incarnation)
    if (raftId !== undefined && raftId !== id) {
      problems.push(`${at}.raftId: is ${raftId}, but token, name and incarnation make ${id}`)
    }
  }
  const parts = splitInitialCluster(initialCluster)
  for (const { name, url } of parts) {
    if (!isPeerUrl(url)) problems.push(`initialCluster: has no usable URL for ${describe(name)}`)
  }
  if (phase !== 'Bootstrapping' || problems.length > 0) return problems
  const initial = parts.map(({ name, url }) => ({ name, peerUrls: [url!] }))
  const voters = members.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] }))
  const made = describeInitialCluster(initial)
  if (made !== describeInitialCluster(voters)) {
    problems.push('initialCluster: does not name exactly the members and their URLs')
  }
  if (members.some(({ state, incarnation }) => state !== 'Voter' || incarnation !== 1)) {
    problems.push('members: a cluster is made of voters, each in its first incarnation')
  }
  const isComputed = clusterId !== undefined && document.restored !== true
  if (isComputed && clusterId !== clusterIdOf(token, made)) {
    problems.push('clusterId: is not what token and initialCluster make')
  }
  return problems
}

function problemsOf(
  value: Readonly<Record<string, unknown>>,
  fields: typeof FIELDS,
  prefix: string,
): string[] {
  return Object.entries(fields)
    .filter(([name, { is }]) => !is(value[name]))
    .map(([name, { problem }]) => `${prefix}${name}: ${problem} (${describe(value[name])})`)
}

function refused(problems: readonly string[]): ParsedMembership {
  return { ok: false, problems: problems.slice(0, PROBLEMS_MAX) }
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isId(value: unknown): boolean {
  return typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)
}

function isText(lengthMax: number): (value: unknown) => boolean {
  return (value) => typeof value === 'string' && value !== '' && value.length <= lengthMax
}

function isMatch(pattern: RegExp): (value: unknown) => boolean {
  return (value) => typeof value === 'string' && pattern.test(value)
}

function isOneOf(words: readonly string[]): (value: unknown) => boolean {
  return (value) => typeof value === 'string' && words.includes(value)
}

/** True for a URL with only scheme, host and port. */
function isPeerUrl(value: unknown): boolean {
  return (
    typeof value === 'string' &&
    /^https?:\/\/(\[[0-9a-fA-F:.]+\]|[^\s/:@?#,=]+):[0-9]{1,5}$/.test(value)
  )
}

function describe(value: unknown): string {
  if (value === undefined) return 'missing'
  return (JSON.stringify(value) ?? typeof value).slice(0, 64)
}
