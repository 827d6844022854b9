// Performs everything that an operator does to a running cluster, alongside the faults. It adds and
// removes members, replaces lost disks, moves initial members to other peer URLs, rewrites
// configuration files, transfers leadership to named members, and finalizes the feature level.
// Responses get lost, and calls are repeated. At the end, every member must have the membership of
// the last acknowledged calls.

import { FEATURE_LEVEL } from '../../../../member/src/store/apply/request.ts'
import { eventually } from '../../../support/eventually.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { Churn } from './churn.ts'
import { ConfigRewriter } from './config-rewriter.ts'
import type { FaultRun } from './fault-run.ts'
import { LostDisks } from './lost-disks.ts'
import { Moves } from './moves.ts'
import type { Nemesis } from './nemesis.ts'
import { OperatorCalls } from './operator-calls.ts'
import { statusOf } from './status-watch.ts'

type Kind = 'configured' | 'finalized' | 'handed over'
const KINDS: readonly Kind[] = ['configured', 'finalized', 'handed over']

/** A level that every member of this version supports, and one that none does. */
const KNOWN_LEVEL = FEATURE_LEVEL
const UNKNOWN_LEVEL = FEATURE_LEVEL + 1

export class Operations {
  readonly #run: FaultRun
  readonly #nemesis: Nemesis
  readonly #calls: OperatorCalls
  readonly #churn: Churn
  readonly #disks: LostDisks
  readonly #moves: Moves
  readonly #files: ConfigRewriter
  readonly #counts = new Map<Kind, number>()

  constructor(run: FaultRun, nemesis: Nemesis) {
    this.#run = run
    this.#nemesis = nemesis
    this.#calls = new OperatorCalls(run, nemesis)
    this.#churn = new Churn(run, nemesis, this.#calls)
    const disks = new LostDisks(run, this.#calls)
    this.#disks = disks
    const idOf = (member: MemberProcess): string => disks.idOf(member)
    this.#moves = new Moves({ run, nemesis, calls: this.#calls, idOf })
    this.#files = new ConfigRewriter(run, nemesis.prng)
  }

  get counts(): ReadonlyMap<string, number> {
    return new Map<string, number>([
      ...this.#counts,
      ['disk lost', this.#disks.replaced],
      ['moved', this.#moves.moved],
      ['peer URL updated', this.#moves.updated],
      ['came and went', this.#churn.returned],
      ['mistakes refused', this.#files.refused],
      ['answers lost', this.#calls.cut],
    ])
  }

  get summary(): string {
    const told = [...this.counts].map(([what, count]) => `${what} ${count}`)
    return `${told.join(', ')}; ${this.#calls.summary}`
  }

  /** Runs until `isOver` holds and every operation that was begun has ended. */
  async runUntil(isOver: () => boolean): Promise<void> {
    await Promise.all([
      this.#churn.runUntil(isOver),
      this.#takeOut(isOver),
      this.#doTheRest(isOver),
    ])
  }

  /**
   * Takes initial members down one at a time to replace a disk or to move, and does each at least
   * once.
   */
  async #takeOut(isOver: () => boolean): Promise<void> {
    const { bootstrapMembers } = this.#run.cluster
    while (this.#disks.replaced === 0 || this.#moves.moved === 0 || !isOver()) {
      const loses = this.#moves.moved > this.#disks.replaced
      await this.#with(bootstrapMembers, (member) =>
        loses ? this.#disks.lose(member) : this.#moves.move(member),
      )
      await this.#nemesis.wait(20, 1000)
    }
  }

  async #doTheRest(isOver: () => boolean): Promise<void> {
    while (!this.#counts.has('configured') || !isOver()) {
      const kind = KINDS[this.#nemesis.prng.next(KINDS.length)]!
      if (await this.#happen(kind)) this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1)
      await this.#nemesis.wait(20, 200)
    }
  }

  /** Resolves once every member has the membership of the last acknowledged calls, and the newest content of its file. */
  async settled(): Promise<void> {
    for (const initialMember of this.#run.cluster.bootstrapMembers)
      await this.#moves.known(initialMember)
    const expected = this.#disks.ids
      .map((id) => `${id} voter`)
      .toSorted()
      .join(', ')
    for (const member of this.#run.members) {
      await eventually(
        `${member.name} has the members ${expected}`,
        async () => {
          const members = (await statusOf(member))?.members ?? []
          const told = members
            .map(({ id, role }) => `${id} ${role}`)
            .toSorted()
            .join(', ')
          return told === expected ? true : undefined
        },
        { everyMs: 50, explain: () => this.#run.explain() },
      )
      await this.#files.settled(member)
    }
  }

  async #happen(kind: Kind): Promise<boolean> {
    switch (kind) {
      case 'configured':
        return this.#with(this.#run.members, (member) => this.#files.rewrite(member))
      case 'handed over':
        return this.#transferLeadership()
      default:
        return this.#finalize()
    }
  }

  async #with(
    among: readonly MemberProcess[],
    act: (member: MemberProcess) => Promise<void>,
  ): Promise<boolean> {
    const member = this.#nemesis.reserve(among)
    if (member === undefined) return false
    await act(member)
    this.#nemesis.free(member)
    return true
  }

  /**
   * Transfers leadership to a named member. A member that reports success must name that target.
   */
  async #transferLeadership(): Promise<boolean> {
    const { bootstrapMembers } = this.#run.cluster
    const target = bootstrapMembers[this.#nemesis.prng.next(bootstrapMembers.length)]!.name
    const question = { method: 'POST', path: '/cluster/leader', body: { target } } as const
    let isDone = false
    for (const via of this.#run.usable) {
      const answer = await this.#calls.once(via, question)
      if (answer?.status !== 200) continue
      const { leaderName } = answer.body
      if (leaderName !== target)
        throw new Error(`${via.name} handed over to ${target}: ${JSON.stringify(leaderName)}`)
      isDone = true
    }
    return isDone
  }

  /**
   * Finalizes to a random level. A success must report the supported level, and the unsupported
   * level must never succeed.
   */
  async #finalize(): Promise<boolean> {
    let isDone = false
    for (const via of this.#run.usable) {
      const level = this.#nemesis.prng.next(2) === 0 ? KNOWN_LEVEL : UNKNOWN_LEVEL
      const body = this.#nemesis.prng.next(2) === 0 && level === KNOWN_LEVEL ? {} : { level }
      const question = { method: 'POST', path: '/cluster/finalize', body } as const
      const answer = await this.#calls.once(via, question)
      if (answer?.status !== 200) continue
      const { featureLevel } = answer.body
      if (level !== KNOWN_LEVEL || featureLevel !== KNOWN_LEVEL)
        throw new Error(
          `${via.name} finalized ${JSON.stringify(body)}: ${JSON.stringify(featureLevel)}`,
        )
      isDone = true
    }
    return isDone
  }
}
