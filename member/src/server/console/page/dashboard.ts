// Everything that an authorized user sees: the health summary, and one of the views below it. The
// whole dashboard is discarded when the member stops accepting the user.

import type { ConsoleState } from '../state.ts'
import type { Api } from './api.ts'
import { html, update } from './dom.ts'
import { formatCount, formatTime } from '../../display/format.ts'
import { InstancesView } from './instances-view.ts'
import { KeyBrowser } from './key-browser.ts'
import { leadersCard } from './leaders-card.ts'
import { membersCard } from './members-card.ts'
import { Rates } from './rates.ts'
import { trafficCards } from './traffic-cards.ts'
import { UsageView } from './usage-view.ts'
import { type HealthSummary, healthSummaryOf } from './health-summary.ts'

const VIEWS = ['overview', 'instances', 'keys', 'usage'] as const
const MARKS = { good: '✓', warn: '!', bad: '✕' } as const

export class Dashboard {
  readonly element: HTMLElement
  readonly navigation = html('nav', { 'aria-label': 'Views' })
  readonly keys: KeyBrowser
  readonly #api: Api
  readonly #usage: UsageView
  readonly #instances: InstancesView
  readonly #rates = new Rates()
  readonly #health = html('div', { class: 'verdict', role: 'status' })
  readonly #facts = html('dl', { class: 'facts' })
  readonly #overview = html('div', { class: 'overview' })
  readonly #links = {
    overview: html('a', { href: '#overview' }, 'Overview'),
    instances: html('a', { href: '#instances' }, 'Instances'),
    keys: html('a', { href: '#keys' }, 'Keys'),
    usage: html('a', { href: '#usage' }, 'Usage'),
  }
  #state: ConsoleState
  #isResponding = true

  constructor(api: Api, state: ConsoleState) {
    this.#api = api
    this.#state = state
    this.keys = new KeyBrowser(api)
    this.#instances = new InstancesView(api)
    this.#usage = new UsageView(api, (key) => {
      location.hash = '#keys'
      void this.keys.open(key)
    })
    this.navigation.append(...Object.values(this.#links))
    const summary = html('div', { class: 'card summary' }, this.#health, this.#facts)
    this.element = html(
      'div',
      { class: 'dashboard' },
      summary,
      this.#overview,
      this.#instances.element,
      this.keys.element,
      this.#usage.element,
    )
    this.#render(state)
    this.followAddress()
  }

  /** Shows the view that the address names. */
  followAddress(): void {
    const views = {
      overview: this.#overview,
      instances: this.#instances.element,
      keys: this.keys.element,
      usage: this.#usage.element,
    }
    const selected = VIEWS.find((name) => location.hash === `#${name}`) ?? 'overview'
    for (const name of VIEWS) {
      views[name].hidden = name !== selected
      this.#links[name].ariaCurrent = name === selected ? 'page' : null
    }
    if (selected === 'instances') void this.#instances.maybeRefresh()
    if (selected === 'keys') this.keys.refresh()
    if (selected === 'usage') void this.#usage.refresh()
  }

  show(state: ConsoleState): void {
    const [wasResponding, readLocally] = [this.#isResponding, this.#api.readsLocally]
    this.#render(state)
    const isOutdated = !wasResponding || readLocally !== this.#api.readsLocally
    if (isOutdated && this.keys.element.hidden === false) this.keys.refresh()
    if (this.#instances.element.hidden === false) void this.#instances.maybeRefresh()
  }

  /**
   * Keeps the last state and marks it as stale. `why` is the member's error message, if it sent
   * one.
   */
  showSilence(why: string | undefined): void {
    const { name, nowMs } = this.#state
    const old = `What you see is from ${formatTime(nowMs, nowMs)}; the other members may be healthy.`
    const detail = [why, old, 'This page reconnects automatically.'].join(' ').trim()
    this.#isResponding = false
    this.element.classList.add('old')
    this.#showHealth({ tone: 'bad', title: `${name} does not answer`, detail })
  }

  #render(state: ConsoleState): void {
    this.#state = state
    this.#isResponding = true
    this.#api.readsLocally = state.notReadyReason !== undefined
    this.#rates.add(state)
    this.element.classList.remove('old')
    this.#showHealth(healthSummaryOf(state))
    if (state.members.length === 0) {
      update(this.#facts)
      update(this.#overview)
      return
    }
    const facts = { Keys: state.keyCount, Revision: state.revision, Term: state.term }
    update(
      this.#facts,
      ...Object.entries(facts).map(([name, count]) => fact(name, formatCount(count))),
      fact('Cluster', state.clusterId ?? ''),
    )
    const tiles = html('div', { class: 'tiles' }, ...trafficCards(state, this.#rates))
    update(this.#overview, tiles, membersCard(state, this.#rates), leadersCard(state))
  }

  #showHealth({ tone, title, detail }: HealthSummary): void {
    document.title = `${title} · ${this.#state.name} · raftbase`
    this.#health.dataset['tone'] = tone
    const words = html('div', {}, html('h1', {}, title), html('p', {}, detail))
    update(this.#health, html('span', { class: 'mark', 'aria-hidden': 'true' }, MARKS[tone]), words)
  }
}

function fact(name: string, value: string): HTMLElement {
  return html('div', {}, html('dt', {}, name), html('dd', {}, value))
}
