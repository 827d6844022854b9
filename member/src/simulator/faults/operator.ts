// Simulates the part of the operator that members see: the membership file. It observes the cluster
// periodically and writes the file, which reaches the members with a delay. The file is never ahead
// of the cluster, and may be far behind it.

import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import { describeInitialCluster } from '../../../../lib/contracts/identity.ts'
import type { MembershipEntry, MembershipPhase } from '../../../../lib/contracts/membership-file.ts'
import type { ConfState, MemberId } from '../../wire/raft-types.ts'
import type { SimMember } from '../member.ts'
import type { World } from '../environment/world.ts'

const RECONCILE_MS = 500

/** The membership after the newest change. */
export interface NewestMembership {
  readonly epoch: number
  readonly confState: ConfState
  readonly ids: ReadonlySet<MemberId>
  readonly removed: ReadonlySet<MemberId>
}

export interface SimOperatorOptions {
  readonly world: World
  readonly token: string
  readonly clusterId: string
  readonly initialMembers: readonly InitialMember[]
  readonly members: () => readonly SimMember[]
  /** Returns the newest membership that any member has applied. */
  readonly newest: () => NewestMembership | undefined
}

interface FileVersion {
  readonly atMs: number
  readonly phase: MembershipPhase
  readonly text: string
}

export class SimOperator {
  readonly #options: SimOperatorOptions
  readonly #versions: FileVersion[] = []
  #written = ''
  #hasStopped = false

  constructor(options: SimOperatorOptions) {
    this.#options = options
    this.#write()
    this.#scheduleReconcile()
  }

  /** Returns the file as it was `lagMs` ago. The first version is visible from the start. */
  fileVersion(lagMs: number): FileVersion {
    const { nowMs } = this.#options.world
    return this.#versions.findLast(({ atMs }) => atMs <= nowMs - lagMs) ?? this.#versions[0]!
  }

  /** Updates the file for a member that is about to join. */
  expect(): void {
    this.#write()
  }

  stop(): void {
    this.#hasStopped = true
  }

  #scheduleReconcile(): void {
    this.#options.world.schedule({
      delayMs: RECONCILE_MS,
      run: () => {
        if (this.#hasStopped) return
        this.#write()
        this.#scheduleReconcile()
      },
    })
  }

  #write(): void {
    const { token, clusterId, initialMembers, world } = this.#options
    const { phase, formed } = this.#stage()
    const members = phase === 'Running' ? this.#currentEntries() : initialMembers.map(initialEntry)
    const described = JSON.stringify([phase, formed, members])
    if (described === this.#written) return
    this.#written = described
    const initialCluster = describeInitialCluster(initialMembers)
    const content = { schema: 1, cluster: 'sim', token, phase, clusterId, initialCluster, members }
    const epoch = this.#versions.length + 1
    const text = JSON.stringify({ ...content, ...(formed ? { formed } : {}), epoch })
    this.#versions.push({ atMs: world.nowMs, phase, text })
  }

  #stage(): { readonly phase: MembershipPhase; readonly formed: boolean } {
    if (this.#versions.at(-1)?.phase === 'Running') return { phase: 'Running', formed: false }
    const { initialMembers, members, newest } = this.#options
    const started = members().filter(({ hasTakenPart }) => hasTakenPart).length
    // An initial member that was removed before its first start will never take part.
    const removed = members()
      .slice(0, initialMembers.length)
      .filter(({ id, hasTakenPart }) => !hasTakenPart && newest()?.removed.has(id)).length
    if (started + removed >= initialMembers.length) return { phase: 'Running', formed: false }
    return { phase: 'Bootstrapping', formed: 2 * started > initialMembers.length }
  }

  /**
   * Lists the newest membership and the members that wait to join. Of two members with the same
   * name, the newer one is listed.
   */
  #currentEntries(): readonly MembershipEntry[] {
    const { members, newest, initialMembers } = this.#options
    const latest = newest()
    const isVoter = (id: MemberId, name: string): boolean => {
      if (latest === undefined) return initialMembers.some((initial) => initial.name === name)
      const { voters, votersOutgoing } = latest.confState
      return voters.includes(id) || votersOutgoing.includes(id)
    }
    const entries = new Map<string, MembershipEntry>()
    for (const [ordinal, { identity, id, peerUrl, isRemoved }] of members().entries()) {
      const { name, incarnation } = identity
      if (isRemoved || latest?.removed.has(id) === true) continue
      const state = isVoter(id, name) ? 'Voter' : 'Learner'
      entries.set(name, { name, ordinal, incarnation, state, peerUrl })
    }
    return [...entries.values()]
  }
}

function initialEntry({ name, peerUrls }: InitialMember, ordinal: number): MembershipEntry {
  return { name, ordinal, incarnation: 1, state: 'Voter', peerUrl: peerUrls[0]! }
}
