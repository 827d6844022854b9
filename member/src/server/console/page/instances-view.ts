// Lists the programs that have registered as instances. Their records are keys, so the page reads
// them with the user's own permissions.

import {
  INSTANCE_PREFIX,
  type InstanceRecord,
  parseInstanceRecord,
} from '../../../wire/instance-record.ts'
import { encodeText } from '../../display/bytes.ts'
import { counted, formatTime, UNKNOWN } from '../../display/format.ts'
import { type Api, asFailure } from './api.ts'
import { type Child, html, update } from './dom.ts'

const RECORDS_MAX = 500
const REFRESH_MS = 3000
const COLUMNS = ['Instance', 'Kind', 'Started', 'Address'] as const
const KINDS = { member: 'Member', client: 'Client' } as const
const NONE = 'No program has registered as an instance.'
const DENIED = `You may not read the keys below ${INSTANCE_PREFIX}, which list the instances.`

export class InstancesView {
  readonly element = html('section', { class: 'card instances', 'aria-label': 'Instances' })
  readonly #api: Api
  #nextAtMs = 0

  constructor(api: Api) {
    this.#api = api
  }

  /** Does nothing while the last list is recent or still loading. */
  async maybeRefresh(): Promise<void> {
    if (performance.now() < this.#nextAtMs) return
    this.#nextAtMs = Infinity
    const prefix = encodeText(INSTANCE_PREFIX)
    const page = await this.#api.list(prefix, undefined, RECORDS_MAX).catch(asFailure)
    this.#nextAtMs = performance.now() + REFRESH_MS
    if (page instanceof Error) {
      return this.#show(remark(page.code === 'PERMISSION_DENIED' ? DENIED : page.message))
    }
    const records = page.entries
      .flatMap(({ value }) => parseInstanceRecord(new TextDecoder().decode(value)) ?? [])
      .toSorted((a, b) => b.kind.localeCompare(a.kind) || a.name.localeCompare(b.name))
    const notes = [
      records.length === 0 ? NONE : countsOf(records),
      page.next === undefined ? '' : `Only the first ${RECORDS_MAX} records are shown.`,
      this.#api.readsLocally ? 'This member has no majority, so the list may be stale.' : '',
    ]
    this.#show(remark(notes.join(' ').trim()), records.length === 0 ? undefined : table(records))
  }

  #show(...children: readonly Child[]): void {
    update(this.element, html('h2', {}, 'Instances'), ...children)
  }
}

function countsOf(records: readonly InstanceRecord[]): string {
  const members = records.filter(({ kind }) => kind === 'member').length
  return `${counted(members, 'member')} and ${counted(records.length - members, 'client')}.`
}

function table(records: readonly InstanceRecord[]): HTMLElement {
  const headings = COLUMNS.map((name) => html('th', { scope: 'col' }, name))
  const body = html('tbody', {}, ...records.map(row))
  return html('table', {}, html('thead', {}, html('tr', {}, ...headings)), body)
}

function row({ id, name, kind, startedAtMs, address = UNKNOWN }: InstanceRecord): HTMLElement {
  const isTime = !Number.isNaN(new Date(startedAtMs).getTime())
  const started = isTime ? formatTime(startedAtMs, Date.now()) : UNKNOWN
  return html(
    'tr',
    {},
    html('th', { scope: 'row', title: `Instance id ${id}` }, name),
    html('td', { 'data-column': 'Kind' }, KINDS[kind]),
    html('td', { 'data-column': 'Started' }, started),
    html('td', { 'data-column': 'Address' }, address),
  )
}

function remark(text: string): HTMLElement {
  return html('p', { class: 'muted' }, text)
}
