// The keys below a prefix, a page at a time, beside the editor of the one that is open.

import { type Api, asFailure, type Entry, isAddressable } from './api.ts'
import {
  type Bytes,
  decodeText,
  escapeKey,
  previewOf,
  shorten,
  unescapeKey,
} from '../../display/bytes.ts'
import { button, form, html, setChildren } from './dom.ts'
import { formatBytes } from '../../display/format.ts'
import { KeyEditor } from './key-editor.ts'

const KEY_LENGTH_MAX = 120
const MAY_BE_OLD = 'The member is not ready. These keys come from its local state and may be stale.'

export class KeyBrowser {
  readonly element: HTMLElement
  readonly #api: Api
  readonly #editor: KeyEditor
  readonly #input = html('input', {
    type: 'search',
    class: 'bytes grow',
    'aria-label': 'Prefix',
    placeholder: 'Prefix, such as config/',
    autocapitalize: 'off',
    spellcheck: 'false',
  })
  readonly #notice = html('div', { role: 'status' })
  readonly #list = html('ul', { class: 'key-list', 'aria-label': 'Keys', tabindex: -1 })
  readonly #pageNumber = html('span', { class: 'muted small grow' })
  readonly #previous = button('Previous', () => this.#turnTo(this.#pages.slice(0, -1)))
  readonly #next = button('Next', () => this.#turnTo([...this.#pages, this.#after!]))
  readonly #pager = html(
    'div',
    { class: 'tools', hidden: '' },
    this.#pageNumber,
    this.#previous,
    this.#next,
  )
  #prefix: Bytes = new Uint8Array(0)
  /** The `after` cursor of each page, from the second to the displayed one. */
  #pages: readonly string[] = []
  /** The cursor of the next page, if there is one. */
  #after: string | undefined
  #openKey: string | undefined
  #turn = 0

  constructor(api: Api) {
    this.#api = api
    const onClosed = (): void => {
      const row = this.#list.querySelector<HTMLElement>('[aria-current]') ?? this.#input
      this.#markOpen(undefined)
      row.focus()
    }
    this.#editor = new KeyEditor({ api, onChanged: () => this.refresh(), onClosed })
    const create = async (): Promise<void> => {
      if (await this.#editor.create(this.#input.value)) this.#markOpen(undefined)
    }
    const search = form(
      { class: 'tools', role: 'search' },
      () => this.#search(),
      this.#input,
      html('button', {}, 'List'),
      button('Versions', () => this.open(unescapeKey(this.#input.value))),
      button('New key', create, 'primary'),
    )
    const list = html(
      'section',
      { class: 'card finder' },
      search,
      this.#notice,
      this.#list,
      this.#pager,
    )
    this.element = html('div', { class: 'keys' }, list, this.#editor.element)
  }

  get hasUnsavedChanges(): boolean {
    return this.#editor.hasUnsavedChanges
  }

  refresh(): void {
    void this.#load(this.#pages)
  }

  /** Opens a key by its name, whether or not it exists now. */
  async open(key: Bytes): Promise<void> {
    if (key.length === 0)
      this.#say('warn', 'Type a whole key to see its versions, even if it is deleted.')
    else if (await this.#editor.open({ key })) this.#markOpen(escapeKey(key))
  }

  #search(): void {
    const prefix = unescapeKey(this.#input.value)
    if (decodeText(prefix) === undefined)
      return this.#say('bad', 'A prefix has to be UTF-8. Give a shorter one.')
    this.#prefix = prefix
    void this.#load([])
  }

  async #turnTo(pages: readonly string[]): Promise<void> {
    await this.#load(pages)
    this.#list.scrollTop = 0
    this.#list.focus()
  }

  async #load(pages: readonly string[]): Promise<void> {
    const turn = ++this.#turn
    const [prefix, mayBeOld] = [this.#prefix, this.#api.readsLocally]
    try {
      const { entries, next } = await this.#api.list(prefix, pages.at(-1))
      if (turn !== this.#turn) return
      if (entries.length === 0 && pages.length > 0) return await this.#load(pages.slice(0, -1))
      this.#show(entries, pages, next)
      if (mayBeOld) this.#say('warn', MAY_BE_OLD)
      else if (entries.length > 0) setChildren(this.#notice)
      else
        this.#say(
          'empty',
          prefix.length === 0 ? 'There are no keys yet.' : 'No key begins with this prefix.',
        )
    } catch (error) {
      const { code, message } = asFailure(error)
      const isDenied = code === 'PERMISSION_DENIED'
      const alone = isDenied ? await this.#readAlone(prefix) : []
      if (turn !== this.#turn) return
      this.#show(alone, [], undefined)
      if (isDenied)
        this.#say(
          'warn',
          'You may not read all of these keys. Give a prefix, or a key, that your roles may read.',
        )
      else this.#say('bad', `The keys cannot be listed. ${message}`)
    }
  }

  /** A role may allow reading one key, but not the keys that begin with it. */
  async #readAlone(key: Bytes): Promise<readonly Entry[]> {
    if (!isAddressable(key)) return []
    try {
      const stored = await this.#api.get(key)
      return stored === undefined ? [] : [{ key, value: stored.value }]
    } catch (error) {
      asFailure(error) // The list's refusal is reported instead.
      return []
    }
  }

  #show(entries: readonly Entry[], pages: readonly string[], next: string | undefined): void {
    const hadFocus = this.#list.contains(document.activeElement)
    this.#pages = pages
    this.#after = next
    setChildren(this.#list, ...entries.map((entry) => html('li', {}, this.#row(entry))))
    this.#markOpen(this.#openKey)
    this.#pageNumber.textContent = `Page ${pages.length + 1}`
    this.#previous.disabled = pages.length === 0
    this.#next.disabled = next === undefined
    this.#pager.hidden = this.#previous.disabled && this.#next.disabled
    if (hadFocus) this.#list.focus()
  }

  #row(entry: Entry): HTMLElement {
    const name = escapeKey(entry.key)
    const row = button('', async () => {
      if (await this.#editor.open(entry)) this.#markOpen(name)
    })
    row.value = name
    row.append(
      html('span', { class: 'bytes' }, shorten(name, KEY_LENGTH_MAX)),
      html('span', { class: 'muted small' }, formatBytes(entry.value.length)),
      html('span', { class: 'preview' }, previewOf(entry.value)),
    )
    return row
  }

  #markOpen(name: string | undefined): void {
    this.#openKey = name
    for (const row of this.#list.querySelectorAll('button'))
      row.ariaCurrent = row.value === name ? 'true' : null
  }

  #say(kind: 'warn' | 'bad' | 'empty', text: string): void {
    setChildren(this.#notice, html('p', { class: `notice ${kind}` }, text))
  }
}
