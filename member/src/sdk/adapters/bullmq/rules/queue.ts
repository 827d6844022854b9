// The handles through which rules reach the rows of a queue and its jobs. Each state of a job has an
// index, which is a table of IDs in the order in which jobs leave that state.

import type { Draft } from '../store/draft.ts'
import { QUEUES } from '../store/layout.ts'
import { countLeading } from '../store/sorted-keys.ts'
import { numberKey, numberOf, type Row, textKey } from '../store/table.ts'
import {
  type ChildKind,
  type JobRecord,
  type QueueRecord,
  type State,
  TEXT_FIELDS,
  type TextField,
  type Texts,
  type WholeJob,
} from './records.ts'
import { REFUSE } from './refusals.ts'

/** A member sorts the whole index for each page from its end, so such pages cost this much more. */
const REVERSE_COST = 8
const NEW_QUEUE: Readonly<QueueRecord> = {
  lastJobId: 0,
  sequence: 0,
  counts: {},
  meta: {},
  events: [],
  eventsLength: 0,
  eventCount: 0,
  eventMs: 0,
}

export class Queue {
  readonly draft: Draft
  /** The name with BullMQ's prefix, such as `bull:mail`. */
  readonly name: string
  readonly nowMs: number
  readonly #key: string
  #edited: QueueRecord | undefined

  constructor(draft: Draft, name: string, nowMs: number) {
    this.draft = draft
    this.name = name
    this.nowMs = nowMs
    this.#key = textKey(name)
  }

  get record(): Readonly<QueueRecord> {
    return (this.draft.get(QUEUES, this.#key) as QueueRecord | undefined) ?? NEW_QUEUE
  }

  /** Returns the command's own copy of the record, to be changed at once. */
  edit(): QueueRecord {
    const { record } = this
    if (record === this.#edited) return this.#edited
    this.#edited = { ...record, counts: { ...record.counts } }
    this.draft.set(QUEUES, this.#key, this.#edited)
    return this.#edited
  }

  erase(): void {
    this.draft.delete(QUEUES, this.#key)
  }

  table(kind: string): string {
    return `${kind}/${this.#key}`
  }

  sibling(name: string): Queue {
    return name === this.name ? this : new Queue(this.draft, name, this.nowMs)
  }

  count(state: State): number {
    return this.record.counts[state] ?? 0
  }

  priorityCount(priority: number): number {
    if (priority === 0) return this.count('wait')
    return Number(this.draft.get(this.table('priority'), numberKey(priority)) ?? 0)
  }

  get readyCount(): number {
    return this.count('wait') + this.count('prioritized')
  }

  get isMaxed(): boolean {
    return this.count('active') >= Number(this.record.meta['concurrency'] ?? Infinity)
  }

  get isPaused(): boolean {
    return this.record.meta['paused'] !== undefined
  }

  /** Returns the first places and IDs of a state's index. */
  index(state: State, limit: number, after?: string): Row<string>[] {
    const count = this.count(state)
    if (count === 0) return []
    return this.draft.scan(this.table(state), { limit: Math.min(limit, count), after })
  }

  /** Returns the rows [low, high) of a state's index, which it reads from the cheaper end. */
  range(state: State, low: number, high: number): Row<string>[] {
    const [count, limit] = [this.count(state), high - low]
    if (low < 0 || limit <= 0) return []
    const reverse = REVERSE_COST * (count - low) < high
    const offset = reverse ? count - high : low
    const rows = this.draft.scan<string>(this.table(state), { limit, reverse, offset })
    return reverse ? rows.toReversed() : rows
  }

  /** Counts the rows of an index that is sorted by time, as far as `timeMs`. */
  countUntil(state: State, timeMs: number): number {
    const isEarly = (offset: number): boolean =>
      offset < this.count(state) &&
      this.draft
        .scan(this.table(state), { limit: 1, offset })
        .some(([place]) => numberOf(place) <= timeMs)
    let bound = 1
    while (isEarly(bound)) bound *= 2
    return this.draft.misses.size > 0 ? 0 : countLeading(bound, isEarly)
  }

  /** Returns the first rows of an index that is sorted by time, as far as `timeMs`. */
  indexUntil(state: State, timeMs: number, limit: number): Row<string>[] {
    for (let count = 1; ; count *= 4) {
      const rows = this.index(state, Math.min(count, limit)).filter(
        ([place]) => numberOf(place) <= timeMs,
      )
      if (rows.length < count) return rows
    }
  }

  jobsAt(rows: readonly Row<string>[]): Job[] {
    return rows.flatMap(([, id]) => this.job(id) ?? [])
  }

  job(id: string): Job | undefined {
    const job = new Job(this, id)
    return job.exists ? job : undefined
  }

  /** Throws BullMQ's error for `call` unless the job exists, and is in `state` if that is given. */
  mustJob(id: string, call: string, state?: State): Job {
    const job = this.job(id)
    if (job === undefined) throw REFUSE.missingJob(id, call)
    if (state !== undefined && job.record.state !== state) throw REFUSE.wrongState(id, call, state)
    return job
  }
}

/** A longer text is not written again with each change of the job's state. */
const INLINE_LENGTH_MAX = 400

export interface Child {
  readonly queue: string
  readonly id: string
  /** The result of a processed child, or the failure of an ignored one. */
  readonly value?: string | undefined
}

/** Keeps the queue's indexes and counts in step with the job's state, and emits no events. */
export class Job {
  readonly queue: Queue
  readonly id: string
  readonly #table: string
  readonly #key: string

  constructor(queue: Queue, id: string) {
    this.queue = queue
    this.id = id
    this.#table = queue.table('job')
    this.#key = textKey(id)
  }

  /** BullMQ's name for the job across queues. */
  get qualifiedId(): string {
    return `${this.queue.name}:${this.id}`
  }

  get exists(): boolean {
    return this.queue.draft.get(this.#table, this.#key) !== undefined
  }

  get record(): Readonly<JobRecord> {
    return this.queue.draft.get(this.#table, this.#key) as JobRecord
  }

  get parent(): Job | undefined {
    const { parent } = this.record
    return parent && this.queue.sibling(parent.queueKey).job(String(parent.id))
  }

  get isLocked(): boolean {
    return (this.record.lock?.untilMs ?? 0) > this.queue.nowMs
  }

  create(job: WholeJob): this {
    this.queue.draft.insert(this.#table, this.#key, { ...job, id: this.id })
    const { data = '', opts = '' } = job
    if (Math.max(data.length, opts.length) > INLINE_LENGTH_MAX) this.setTexts({ data, opts })
    return this
  }

  update(fields: Partial<JobRecord>): void {
    this.queue.draft.set(this.#table, this.#key, { ...this.record, ...fields })
  }

  text(field: TextField): string | undefined {
    const value = this.record[field]
    if (typeof value !== 'number') return value
    return this.queue.draft.get(this.queue.table(field), this.#key) as string | undefined
  }

  setTexts(texts: Texts): void {
    const { queue, record } = this
    const fields: Texts<string | number> = { ...texts }
    for (const field of Object.keys(texts) as TextField[]) {
      const text = texts[field] ?? ''
      const hasRow = typeof record[field] === 'number'
      if (text.length > INLINE_LENGTH_MAX) {
        queue.draft[hasRow ? 'set' : 'insert'](queue.table(field), this.#key, text)
        fields[field] = text.length
      } else if (hasRow) queue.draft.delete(queue.table(field), this.#key)
    }
    this.update(fields)
  }

  whole(): WholeJob {
    let { record } = this
    for (const field of TEXT_FIELDS) {
      if (typeof record[field] === 'number') record = { ...record, [field]: this.text(field) }
    }
    return record as WholeJob
  }

  /** Puts the job behind all others of the same `rank`, or else in front. It loses its lock. */
  move(state: State, { rank = 0, isFirst = false }, fields?: Partial<JobRecord>): void {
    const { queue } = this
    this.#leaveIndex()
    const sequence = ++queue.edit().sequence
    const place =
      numberKey(rank) + (isFirst ? `-${Number.MAX_SAFE_INTEGER - sequence}` : numberKey(sequence))
    queue.draft.insert(queue.table(state), place, this.id)
    this.#count(state, place, 1)
    this.update({ state, place, lock: undefined, ...fields })
  }

  /** Deletes the job's own rows. Its parent and its children stay as they are. */
  erase(): void {
    const { queue, record } = this
    this.#leaveIndex()
    this.trimLogs(0)
    for (const kind of Object.keys(record.children ?? {}) as ChildKind[]) {
      for (const child of this.children(kind))
        queue.draft.delete(this.#childTable(kind), childKey(child))
    }
    for (const field of TEXT_FIELDS) {
      if (typeof record[field] === 'number') queue.draft.delete(queue.table(field), this.#key)
    }
    queue.draft.delete(this.#table, this.#key)
  }

  get logCount(): number {
    const [low, high] = this.record.logs ?? [0, 0]
    return high - low
  }

  logLine(index: number): string | undefined {
    return this.queue.draft.get(this.#logTable, numberKey(this.record.logs![0] + index)) as
      | string
      | undefined
  }

  addLog(line: string): void {
    const [low, high] = this.record.logs ?? [0, 0]
    this.queue.draft.insert(this.#logTable, numberKey(high), line)
    this.update({ logs: [low, high + 1] })
  }

  trimLogs(keptCount: number): void {
    const [low, high] = this.record.logs ?? [0, 0]
    if (high - low <= keptCount) return
    for (let i = low; i < high - keptCount; i++)
      this.queue.draft.delete(this.#logTable, numberKey(i))
    this.update({ logs: [high - keptCount, high] })
  }

  childCount(kind: ChildKind): number {
    return this.record.children?.[kind] ?? 0
  }

  children(kind: ChildKind, offset = 0, end = Infinity): Child[] {
    const limit = Math.min(end, this.childCount(kind)) - offset
    if (limit <= 0) return []
    return this.queue.draft
      .scan<Child>(this.#childTable(kind), { limit, offset })
      .map(([, child]) => child)
  }

  hasChild(kind: ChildKind, child: Job): boolean {
    return (
      this.childCount(kind) > 0 &&
      this.queue.draft.get(this.#childTable(kind), textKey(child.qualifiedId)) !== undefined
    )
  }

  addChild(kind: ChildKind, child: Job, value?: string): void {
    this.maybeDropChild(kind, child)
    const row: Child = { queue: child.queue.name, id: child.id, value }
    this.queue.draft.insert(this.#childTable(kind), childKey(row), row)
    this.update({ children: { ...this.record.children, [kind]: this.childCount(kind) + 1 } })
  }

  maybeDropChild(kind: ChildKind, child: Job): boolean {
    if (!this.hasChild(kind, child)) return false
    this.queue.draft.delete(this.#childTable(kind), textKey(child.qualifiedId))
    this.update({ children: { ...this.record.children, [kind]: this.childCount(kind) - 1 } })
    return true
  }

  get #logTable(): string {
    return `${this.queue.table('log')}/${this.#key}`
  }

  #childTable(kind: ChildKind): string {
    return `${this.queue.table(`child-${kind}`)}/${this.#key}`
  }

  #leaveIndex(): void {
    const { state, place } = this.record
    if (state === undefined || place === undefined) return
    this.queue.draft.delete(this.queue.table(state), place)
    this.#count(state, place, -1)
  }

  #count(state: State, place: string, change: number): void {
    const { queue } = this
    const { counts } = queue.edit()
    counts[state] = (counts[state] ?? 0) + change
    if (state !== 'prioritized') return
    const priority = numberOf(place)
    const count = queue.priorityCount(priority) + change
    queue.draft.set(queue.table('priority'), numberKey(priority), count === 0 ? null : count)
  }
}

function childKey({ queue, id }: Child): string {
  return textKey(`${queue}:${id}`)
}
