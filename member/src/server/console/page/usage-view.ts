// Shows the largest and the busiest prefixes. A click on a prefix looks inside it, and a click on a
// key opens it. The member scans its keys for each request, so the view never reloads by itself.

import { type Api, asFailure } from './api.ts'
import { type Bytes, escapeKey, unescapeKey } from '../../display/bytes.ts'
import { button, form, html, setChildren, svg } from './dom.ts'
import { formatShare, type UsageRow, type UsageTable, usageTables } from '../../display/reports.ts'

export class UsageView {
  readonly element: HTMLElement
  readonly #api: Api
  readonly #openKey: (key: Bytes) => void
  readonly #input = html('input', {
    type: 'search',
    class: 'bytes grow',
    'aria-label': 'Keys that begin with',
    placeholder: 'All keys',
    autocapitalize: 'off',
    spellcheck: 'false',
  })
  readonly #back = button('Back', () => this.#goBack())
  readonly #results = html('div', { class: 'usage', tabindex: -1 })
  /** The prefixes that led here. The last one is shown. */
  readonly #trail = ['']
  #turn = 0

  constructor(api: Api, openKey: (key: Bytes) => void) {
    this.#api = api
    this.#openKey = openKey
    const tools = form(
      { class: 'tools' },
      () => this.#goTo(this.#input.value),
      this.#back,
      this.#input,
      html('button', { class: 'primary' }, 'Measure'),
    )
    this.element = html('div', { class: 'usage' }, tools, this.#results)
  }

  async refresh(): Promise<void> {
    const turn = ++this.#turn
    const prefix = this.#trail.at(-1)!
    this.#input.value = prefix
    this.#back.disabled = this.#trail.length === 1
    if (this.#results.contains(document.activeElement)) this.#results.focus()
    this.#say('empty', 'Measuring…')
    const usage = await this.#api.usage(unescapeKey(prefix)).catch(asFailure)
    if (turn !== this.#turn) return
    if (usage instanceof Error) this.#say('bad', `Usage cannot be shown. ${usage.message}`)
    else setChildren(this.#results, ...usageTables(usage).map((table) => this.#card(table)))
  }

  #goTo(prefix: string): Promise<void> {
    if (prefix !== this.#trail.at(-1)) this.#trail.push(prefix)
    return this.refresh()
  }

  #goBack(): Promise<void> {
    this.#trail.pop()
    return this.refresh()
  }

  #card({ title, columns, rows, notes }: UsageTable): HTMLElement {
    const headings = ['Prefix', 'Share', ...columns].map((name) =>
      html('th', { scope: 'col' }, name),
    )
    const body = html('tbody', {}, ...rows.map((row) => this.#row(row, columns)))
    const table = html('table', {}, html('thead', {}, html('tr', {}, ...headings)), body)
    return html(
      'section',
      { class: 'card', 'aria-label': title },
      html('h2', {}, title),
      rows.length === 0 ? undefined : table,
      html('p', { class: 'muted small' }, notes.join(' ')),
    )
  }

  #row({ name, target, share, cells }: UsageRow, columns: readonly string[]): HTMLElement {
    const open = ({ bytes, isKey }: NonNullable<UsageRow['target']>) =>
      isKey ? this.#openKey(bytes) : this.#goTo(escapeKey(bytes))
    const label = target === undefined ? name : button(name, () => open(target), 'quiet bytes')
    const filled = svg('rect', { width: `${100 * share}%`, height: '100%' })
    const bar = svg('svg', { class: 'bar', 'aria-hidden': 'true' }, filled)
    return html(
      'tr',
      {},
      html('th', { scope: 'row' }, label),
      html('td', { 'data-column': 'Share' }, formatShare(share), bar),
      ...cells.map((cell, i) => html('td', { 'data-column': columns[i]! }, cell)),
    )
  }

  #say(kind: 'bad' | 'empty', text: string): void {
    setChildren(this.#results, html('p', { class: `notice ${kind}`, role: 'status' }, text))
  }
}
