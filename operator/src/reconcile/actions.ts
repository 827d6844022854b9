// What a pass may do, and what a plan consists of. Every action names the object it means by uid, so that a plan made from
// old facts is refused by the API server instead of hitting something else. Types, and how they read in golden files.

import { unreachable } from '../../../lib/assert.ts'
import { OPERATOR_USER, type RecordState, ROOT_USER } from '../api/auth.ts'
import type { GivenLeafFacts, LeafOrder } from '../api/certificates.ts'
import type { EventReason } from '../api/event-reasons.ts'
import type { Gate } from '../api/gates.ts'
import type { KubeObject, ResourceType } from '../api/kube-object.ts'
import type { RaftClusterStatus } from '../api/raft-cluster.ts'
import type { Observed } from './observed.ts'

export type Action =
  | { readonly type: 'addFinalizer' }
  | { readonly type: 'removeFinalizer' }
  /** `create`: there is none. `update`: we want it different. `drift`: somebody else has changed it. */
  | {
      readonly type: 'apply'
      readonly title: string
      readonly resource: ResourceType
      readonly object: KubeObject
      readonly why: 'create' | 'update' | 'drift'
      /** As it was when this was decided; absent: there was none. */
      readonly over?: KubeObject
    }
  /** What is made once and never written again. */
  | {
      readonly type: 'create'
      readonly title: string
      readonly resource: ResourceType
      readonly object: KubeObject
    }
  | {
      readonly type: 'deleteChild'
      readonly title: string
      readonly resource: ResourceType
      readonly name: string
      readonly uid: string
      /** Nothing depends on it: without the right to, it stays. */
      readonly isOptional?: true
      /** `Orphan`: its pods go on. `Foreground`: it is gone when they are. */
      readonly propagation?: 'Orphan' | 'Foreground'
    }
  /** This RaftCluster, or nobody while it is protected. What is applied says it itself. */
  | {
      readonly type: 'setOwner'
      readonly resource: ResourceType
      readonly name: string
      readonly uid: string
      readonly resourceVersion?: string
    }
  | {
      readonly type: 'labelPod'
      readonly name: string
      readonly uid: string
      readonly labels: Readonly<Record<string, string | null>>
    }
  /** A pod that never will run as it is, or that has to take a new template or volume. */
  | {
      readonly type: 'replacePod'
      readonly name: string
      readonly uid: string
      readonly reason: string
      readonly isRollout?: boolean
    }
  | {
      readonly type: 'annotatePod'
      readonly name: string
      readonly uid: string
      readonly annotations: Readonly<Record<string, string>>
    }
  /** Ends the pod of a Job that an injected sidecar keeps running. */
  | { readonly type: 'stopPod'; readonly name: string; readonly uid: string }
  /** Asked of the leader, and refused by it when the membership is another one by then. */
  | {
      readonly type: 'changeMembership'
      readonly leader: string
      readonly baseUrl: string
      readonly change: MembershipChange
      readonly expectedEpoch: number
    }
  | {
      readonly type: 'writeCertificate'
      readonly secret: string
      readonly order: CertificateOrder
      readonly why: string
      /** The Secret that is written over; absent: there is none. */
      readonly over?: { readonly uid: string; readonly resourceVersion?: string }
    }
  | AuthAction
  | {
      readonly type: 'recordAuth'
      readonly secret: string
      readonly state: RecordState
      /** The Secret that is written over; absent: there is none. */
      readonly over?: { readonly uid: string; readonly resourceVersion?: string }
    }
  | {
      readonly type: 'scale'
      readonly name: string
      readonly uid: string
      readonly replicas: number
      /** The StatefulSet that the number follows from, where it does. */
      readonly resourceVersion?: string
    }
  | { readonly type: 'deleteClaim'; readonly name: string; readonly uid: string }
  /** A claim that the API server does not let grow is marked as such. */
  | {
      readonly type: 'growClaim'
      readonly name: string
      readonly uid: string
      readonly size: string
    }
  /** Notes on the StatefulSet what only the status knows. */
  | {
      readonly type: 'remember'
      readonly name: string
      readonly uid: string
      readonly memory: string
    }

/** Asked of a member, at its client port. Passwords are filled in where it is carried out: a plan has no secrets. */
export interface AuthAction {
  readonly type: 'changeAuth'
  readonly member: string
  readonly baseUrl: string
  readonly change: AuthChange
  /** Who logs in for it; absent while auth is off. */
  readonly as?: AuthUser
}

export type AuthUser = 'root' | 'operator'

export type AuthChange =
  /** With its password and the role root, whatever there was under its name. */
  | { readonly type: 'putUser'; readonly user: AuthUser }
  | { readonly type: 'setRootPassword' }
  | { readonly type: 'deleteOperator' }
  | { readonly type: 'enable' }
  | { readonly type: 'disable' }

/** Keys and certificates are made where the order is carried out: a plan has no secrets. */
type CertificateOrder =
  /** `from`: the Secret it is taken from instead of being made. */
  | { readonly kind: 'newAuthority'; readonly from?: string }
  | { readonly kind: 'nextAuthority'; readonly wish?: string; readonly from?: string }
  | { readonly kind: 'promoteAuthority' }
  | { readonly kind: 'forgetPrevious' }
  | { readonly kind: 'redateAuthority'; readonly field: 'tls' | 'next' }
  /** `beside`: the authorities that this Secret trusts so far are trusted as well. */
  | { readonly kind: 'leaf'; readonly leaf: LeafOrder; readonly beside?: string }
  | { readonly kind: 'trust'; readonly beside?: string }
  /** What the user gives, as it was judged: `given` says of which Secret, certificate and authorities. */
  | { readonly kind: 'givenLeaf'; readonly given: GivenLeafFacts; readonly beside?: string }
  | { readonly kind: 'givenTrust'; readonly given: GivenLeafFacts; readonly beside?: string }

/** Ids say who is meant, names are for people. */
export type MembershipChange =
  /** A learner. The incarnation is the first to try: one that was used is refused, and the next is tried. */
  | {
      readonly type: 'add'
      readonly name: string
      readonly incarnation: number
      readonly peerUrls: readonly string[]
    }
  | {
      readonly type: 'promote'
      readonly names: readonly string[]
      readonly ids: readonly string[]
    }
  | { readonly type: 'remove'; readonly name: string; readonly id: string }
  | {
      readonly type: 'replace'
      readonly name: string
      readonly removed: string
      readonly promoted: string
    }
  /** What an older version would not understand may be used from then on. */
  | { readonly type: 'finalize'; readonly level: number }
  | { readonly type: 'activate'; readonly name: string; readonly version: number }
  | { readonly type: 'transfer'; readonly target: string }

export interface PlannedEvent {
  readonly type: 'Normal' | 'Warning'
  readonly reason: EventReason
  readonly action: string
  readonly message: string
  /** The member it is about; its pod gets the event too. */
  readonly member?: string
  /** What tells it from the one before of the same reason and member, which is not repeated for some minutes. */
  readonly occasion?: string
}

export type Next =
  | { readonly kind: 'wait'; readonly seconds: number; readonly reason: string }
  | { readonly kind: 'done' }

export interface Plan {
  /** Written before the first action: what it latches has to be on record before anything follows from it. */
  readonly status: RaftClusterStatus
  readonly events: readonly PlannedEvent[]
  /** In order; the first that fails ends the pass. */
  readonly actions: readonly Action[]
  readonly next: Next
  /** What kept something waiting that was to be done. */
  readonly denied?: Gate
}

/** What a step has to say. Steps run in their order until one stops. */
export interface StepResult {
  readonly actions: readonly Action[]
  readonly stop?: Next
}

export function act(...actions: readonly Action[]): StepResult {
  return { actions }
}

export function stop(seconds: number, reason: string, actions: readonly Action[] = []): StepResult {
  return { actions, stop: { kind: 'wait', seconds, reason } }
}

export const NOTHING: StepResult = { actions: [] }

/** What {@link heldBy} calls labels and annotations of pods. */
export const POD_MARKS = 'labels of pods'
/** The same for what is noted on the StatefulSet, for the owners of Secrets, and for what is in them. */
export const STATUS_NOTE = 'note of the status'
export const SECRET_OWNERS = 'owners of Secrets'
export const CERTIFICATE_SECRETS = 'certificates'
export const VOLUME_SIZES = 'sizes of volumes'
export const AUTH_RECORD = 'record of auth'

/**
 * What does without this action when it is refused in a cluster that has formed, while everything else goes on: no later plan has
 * it as long as this is held. Undefined: nothing may go on.
 */
export function heldBy(action: Action): string | undefined {
  switch (action.type) {
    case 'labelPod':
    case 'annotatePod':
      return POD_MARKS
    case 'remember':
      return STATUS_NOTE
    case 'setOwner':
      return SECRET_OWNERS
    case 'writeCertificate':
      return CERTIFICATE_SECRETS
    case 'recordAuth':
      return AUTH_RECORD
    case 'growClaim':
      return VOLUME_SIZES
    case 'apply':
    case 'create':
    case 'deleteChild':
      return action.title
    default:
      return undefined
  }
}

/** Whether it was refused lately, and is left for now. */
export function isHeld({ rejection }: Pick<Observed, 'rejection'>, title: string): boolean {
  return rejection?.held?.includes(title) === true
}

/** One line for logs and golden files. */
export function describeAction(action: Action): string {
  switch (action.type) {
    case 'addFinalizer':
      return 'add the finalizer'
    case 'removeFinalizer':
      return 'remove the finalizer'
    case 'apply':
      return `${action.why} ${action.title} ${action.object.metadata.name}`
    case 'create':
      return `create ${action.title} ${action.object.metadata.name}`
    case 'deleteChild':
      return `delete ${action.title} ${action.name}${action.propagation === 'Orphan' ? ' without its pods' : ''}`
    case 'setOwner':
      return `set the owner of ${action.resource.kind} ${action.name}`
    case 'labelPod':
      return `label pod ${action.name} ${describeLabels(action.labels)}`
    case 'replacePod':
      return `replace pod ${action.name}: ${action.reason}`
    case 'stopPod':
      return `stop pod ${action.name}`
    case 'annotatePod':
      return `annotate pod ${action.name} ${describeLabels(action.annotations)}`
    case 'changeMembership':
      return `ask ${action.leader} to ${describeChange(action.change)} (epoch ${action.expectedEpoch})`
    case 'writeCertificate':
      return `write ${action.order.kind} into Secret ${action.secret}: ${action.why}`
    case 'changeAuth': {
      const as = action.as === undefined ? '' : `, as ${USER_NAMES[action.as]}`
      return `ask ${action.member} to ${describeAuthChange(action.change)}${as}`
    }
    case 'recordAuth':
      return `write into Secret ${action.secret} ${RECORDED[action.state]}`
    case 'scale':
      return `scale StatefulSet ${action.name} to ${action.replicas}`
    case 'deleteClaim':
      return `delete volume claim ${action.name}`
    case 'growClaim':
      return `enlarge volume claim ${action.name} to ${action.size}`
    case 'remember':
      return `back up status fields in an annotation of StatefulSet ${action.name}`
    default:
      return unreachable(action)
  }
}

export function describeChange(change: MembershipChange): string {
  switch (change.type) {
    case 'add':
      return `add ${change.name} as a learner`
    case 'promote':
      return `promote ${change.names.join(' and ')}`
    case 'remove':
      return `remove ${change.name}`
    case 'replace':
      return `replace the old ${change.name} with the new one`
    case 'finalize':
      return `raise the feature level to ${change.level}`
    case 'activate':
      return `activate version ${change.version} of machine ${change.name}`
    case 'transfer':
      return `transfer leadership to ${change.target}`
    default:
      return unreachable(change)
  }
}

export const USER_NAMES = { root: ROOT_USER, operator: OPERATOR_USER } as const

const RECORDED: Readonly<Record<RecordState, string>> = {
  begun: 'a new password for the operator',
  changing: 'that the password of root is being changed',
  applied: 'which password root has',
  ended: 'that auth is off',
}

function describeAuthChange(change: AuthChange): string {
  switch (change.type) {
    case 'putUser':
      return `create user ${USER_NAMES[change.user]} with the role root`
    case 'setRootPassword':
      return 'set the password of root'
    case 'deleteOperator':
      return `delete user ${OPERATOR_USER}`
    case 'enable':
      return 'turn auth on'
    case 'disable':
      return 'turn auth off'
    default:
      return unreachable(change)
  }
}

function describeLabels(labels: Readonly<Record<string, string | null>>): string {
  return Object.entries(labels)
    .map(([key, value]) => `${key}=${value ?? '(none)'}`)
    .join(' ')
}
