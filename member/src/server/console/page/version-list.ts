// Lists the versions of one key below its editor, newest first, with the time and the writer of
// each. A version opens to show its value.

import type { KeyVersion } from '../../../wire/rest-contract.ts'
import { type Api, asFailure } from './api.ts'
import { type Bytes, bytesOf, previewOf } from '../../display/bytes.ts'
import { button, html, setChildren } from './dom.ts'
import { formatBytes, formatTime } from '../../display/format.ts'
import { changeOf, compactionNote } from '../../display/reports.ts'
import { ValueField } from './value-field.ts'

export class VersionList {
  readonly element: HTMLElement
  readonly #api: Api
  readonly #key: Bytes
  readonly #list = html('ol', { 'aria-label': 'Versions', tabindex: -1 })
  readonly #end = html('div', { class: 'tools muted small' })

  constructor(api: Api, key: Bytes) {
    this.#api = api
    this.#key = key
    const title = html('h3', {}, 'Versions')
    this.element = html('div', { class: 'versions' }, title, this.#list, this.#end)
    void this.#load(undefined)
  }

  async #load(revision: number | undefined): Promise<void> {
    if (this.#end.contains(document.activeElement)) this.#list.focus({ preventScroll: true })
    setChildren(this.#end, 'Loading…')
    const page = await this.#api.history(this.#key, revision).catch(asFailure)
    if (page instanceof Error) {
      const retry = button('Try again', () => this.#load(revision))
      return setChildren(this.#end, `The versions cannot be read. ${page.message}`, retry)
    }
    this.#list.append(...page.versions.map((version) => html('li', {}, this.#row(version))))
    const older = button('Older', () => this.#load(page.next))
    const none = this.#list.childElementCount === 0 ? 'No version is kept. ' : undefined
    setChildren(this.#end, none, page.next === undefined ? compactionNote(page) : older)
  }

  #row(version: KeyVersion): HTMLElement {
    const { revision, type, time, user } = version
    const when = time && formatTime(Date.parse(time), Date.now())
    const about = [`revision ${revision}`, when, user && `by ${user}`].filter(Boolean).join(' · ')
    const heading = [
      html('span', { class: type === 'delete' ? 'badge bad' : 'badge' }, changeOf(version)),
      html('span', { class: 'small', title: time ?? 'The time is not known.' }, ` ${about}`),
    ]
    if (type === 'delete') return html('div', { class: 'deletion' }, ...heading)
    const value = bytesOf(version.value, version.valueBase64)
    const preview = `${formatBytes(value.length)} · ${previewOf(value)}`
    const summary = html('summary', {}, ...heading, html('span', { class: 'preview' }, preview))
    const details = html('details', {}, summary)
    const showValue = (): void => {
      const problem = html('p', { class: 'small', role: 'status' })
      const onProblem = (text: string): void => setChildren(problem, text)
      const label = `Revision ${revision}`
      details.append(new ValueField({ label, value, isReadOnly: true, onProblem }).element, problem)
    }
    details.addEventListener('toggle', showValue, { once: true })
    return details
  }
}
