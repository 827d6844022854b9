// Displays, edits, creates or deletes one key. A write succeeds only if the key is still as the
// user saw it. Otherwise the user sees the stored value beside their own, and decides.

import {
  type Api,
  asFailure,
  type Entry,
  type Failure,
  isAddressable,
  type StoredValue,
} from './api.ts'
import { areEqual, type Bytes, escapeKey, shorten, unescapeKey } from '../../display/bytes.ts'
import { button, type Child, form, html, isConfirmed, setChildren } from './dom.ts'
import { formatBytes, formatCount } from '../../display/format.ts'
import { MALFORMED_HEX, ValueField } from './value-field.ts'
import type { Tone } from './health-summary.ts'
import { VersionList } from './version-list.ts'

const NO_BYTES = new Uint8Array(0)
const DOTS =
  'A browser cannot name the keys . and .. in a path. Use the command raftbase, or etcdctl.'
const LEASED = 'This key has a lease. Saving detaches it: the key will no longer expire.'
const NAMED_LENGTH_MAX = 300

interface KeyEditorOptions {
  readonly api: Api
  /** Runs after a key was written or deleted. */
  readonly onChanged: () => void
  readonly onClosed: () => void
}

/**
 * The editor's content. It is replaced as a whole, so that a late response can be recognized as
 * stale.
 */
interface Sheet {
  /** For a new key, this is the input field of its name. */
  readonly key: Bytes | HTMLInputElement
  /** The stored value that the user has seen, or undefined if the key did not exist. */
  readonly seen: StoredValue | undefined
  readonly field: ValueField
}

export class KeyEditor {
  readonly element = html('section', {
    class: 'card editor',
    'aria-label': 'Key',
    tabindex: -1,
    hidden: '',
  })
  readonly #options: KeyEditorOptions
  readonly #notice = html('div', { role: 'status' })
  #sheet: Sheet | undefined
  #turn = 0
  #isWriting = false

  constructor(options: KeyEditorOptions) {
    this.#options = options
  }

  get hasUnsavedChanges(): boolean {
    return (
      this.#sheet !== undefined && !this.#sheet.field.holds(this.#sheet.seen?.value ?? NO_BYTES)
    )
  }

  /** Returns false if the user chooses to keep the key that is open. */
  async open(entry: Pick<Entry, 'key'> & Partial<Entry>): Promise<boolean> {
    if (!(await this.#mayLeave())) return false
    if (isAddressable(entry.key)) {
      this.#clear(entry.key)
      void this.#load(entry.key)
    } else {
      this.#clear(
        entry.key,
        entry.value &&
          this.#field({ label: 'Value', value: entry.value, isReadOnly: true }).element,
      )
      this.#say('warn', DOTS)
    }
    return true
  }

  /** Opens an empty editor for a new key. Returns false as `open` does. */
  async create(prefix: string): Promise<boolean> {
    if (!(await this.#mayLeave())) return false
    const name = html('input', {
      class: 'bytes',
      required: '',
      autocapitalize: 'off',
      spellcheck: 'false',
    })
    name.value = prefix
    this.#show(name, undefined)
    name.focus()
    return true
  }

  async #close(): Promise<void> {
    if (await this.#mayLeave()) this.#hide()
  }

  #hide(): void {
    this.#turn++
    this.#sheet = undefined
    this.element.hidden = true
    setChildren(this.element)
    this.#options.onClosed()
  }

  async #mayLeave(): Promise<boolean> {
    // The user must see the result of the write.
    if (this.#isWriting) return false
    if (!this.hasUnsavedChanges) return true
    const subject = shorten(escapeKey(keyOf(this.#sheet!)), NAMED_LENGTH_MAX)
    return isConfirmed({ question: 'Discard your changes?', subject, yes: 'Discard' })
  }

  /** Returns true if the key is now displayed. */
  async #load(key: Bytes): Promise<boolean> {
    const turn = this.#turn
    try {
      const stored = await this.#options.api.get(key)
      if (turn !== this.#turn) return false
      this.#show(key, stored)
      if (stored === undefined) this.#say('warn', 'This key does not exist now. Saving creates it.')
      return true
    } catch (error) {
      const { message } = asFailure(error)
      if (turn === this.#turn) this.#say('bad', `The key cannot be read. ${message}`)
      return false
    }
  }

  #clear(key: Bytes | HTMLInputElement, ...content: readonly Child[]): void {
    this.#turn++
    this.#sheet = undefined
    const title =
      key instanceof Uint8Array
        ? html('h2', { class: 'bytes' }, escapeKey(key))
        : html('h2', {}, 'New key')
    const head = html(
      'div',
      { class: 'head' },
      title,
      button('Close', () => this.#close(), 'quiet'),
    )
    setChildren(this.#notice)
    setChildren(this.element, head, ...content, this.#notice)
    this.element.hidden = false
    this.element.focus()
  }

  #show(key: Sheet['key'], seen: StoredValue | undefined): void {
    const field = this.#field({ label: 'Value', value: seen?.value ?? NO_BYTES })
    const sheet = { key, seen, field }
    const hint = html('span', { class: 'muted small' }, 'any byte can be written as \\xNN')
    const actions = html(
      'div',
      { class: 'actions' },
      html('button', { class: 'primary' }, 'Save'),
      seen === undefined
        ? undefined
        : button('Delete', () => this.#delete(keyOf(sheet), seen), 'danger'),
    )
    const content = form(
      {},
      () => this.#save(sheet, seen),
      key instanceof Uint8Array
        ? undefined
        : html('label', {}, html('span', {}, 'Key ', hint), key),
      seen === undefined ? undefined : html('p', { class: 'muted small' }, describe(seen)),
      expiryWarning(seen, { class: 'notice warn' }),
      field.element,
      actions,
    )
    this.#clear(key, content)
    this.#sheet = sheet
    if (key instanceof Uint8Array) this.#showVersions(key)
  }

  #showVersions(key: Bytes): void {
    this.element.append(new VersionList(this.#options.api, key).element)
  }

  /** `seen` is the value that the user intends to replace. */
  async #save(sheet: Sheet, seen: StoredValue | undefined): Promise<void> {
    const [key, { value }] = [keyOf(sheet), sheet.field]
    if (value === undefined) return this.#say('bad', MALFORMED_HEX)
    if (!isAddressable(key)) return this.#say('bad', DOTS)
    await this.#write(async () => {
      try {
        await this.#options.api.put({ key, value }, seen)
      } catch (error) {
        const failure = asFailure(error)
        if (failure.code === 'CONDITION_FAILED') return this.#showConflict(sheet, { key, value })
        return this.#say('bad', refusalOf(failure, 'saved'))
      }
      this.#options.onChanged()
      await this.#showSaved(sheet, { key, value })
    })
  }

  /** Reads the key back for its new ETag, and keeps anything that the user has typed meanwhile. */
  async #showSaved(sheet: Sheet, { key, value }: Entry): Promise<void> {
    let stored: StoredValue | undefined
    try {
      stored = await this.#options.api.get(key)
    } catch (error) {
      return this.#say('warn', `Saved, but it cannot be read back. ${asFailure(error).message}`)
    }
    if (!sheet.field.holds(value))
      return this.#say('warn', 'Saved, except for what you have typed since.')
    this.#show(key, stored)
    if (stored !== undefined && areEqual(stored.value, value)) this.#say('good', 'Saved.')
    else this.#say('warn', 'Saved. The key is shown as the member has it now, which is different.')
  }

  async #showConflict(sheet: Sheet, { key, value }: Entry): Promise<void> {
    let theirs: StoredValue | undefined
    try {
      theirs = await this.#options.api.get(key)
    } catch (error) {
      return this.#say(
        'bad',
        `Not saved: the key has changed, and cannot be read. ${asFailure(error).message}`,
      )
    }
    this.#options.onChanged()
    if (theirs !== undefined && areEqual(theirs.value, value) && sheet.field.holds(value)) {
      this.#show(key, theirs)
      return this.#say('good', 'The key has this value already.')
    }
    const what =
      theirs === undefined
        ? 'has been deleted'
        : sheet.seen === undefined
          ? 'exists already'
          : 'has been changed'
    const stored =
      theirs && this.#field({ label: 'Stored value', value: theirs.value, isReadOnly: true })
    // The button writes this key, even if the name field has been edited by then.
    const overwrite = button(
      'Save mine anyway',
      () => this.#save({ ...sheet, key }, theirs),
      'danger',
    )
    const discard = button('Discard mine', () => this.#show(key, theirs))
    const actions = html('div', { class: 'actions' }, discard, overwrite)
    this.#say(
      'warn',
      `Not saved: the key ${what}. Your value is still above.`,
      stored?.element,
      expiryWarning(theirs, {}),
      actions,
    )
  }

  async #delete(key: Bytes, seen: StoredValue): Promise<void> {
    const subject = shorten(escapeKey(key), NAMED_LENGTH_MAX)
    if (!(await isConfirmed({ question: 'Delete this key?', subject, yes: 'Delete' }))) return
    await this.#write(async () => {
      try {
        await this.#options.api.delete(key, seen)
        this.#clear(key)
        this.#showVersions(key)
        this.#say('good', 'Deleted.')
      } catch (error) {
        const failure = asFailure(error)
        if (failure.code !== 'CONDITION_FAILED')
          return this.#say('bad', refusalOf(failure, 'deleted'))
        if ((await this.#load(key)) && this.#sheet?.seen !== undefined) {
          this.#say('warn', 'Not deleted: the key has been changed. This is its new value.')
        }
      }
      this.#options.onChanged()
    })
  }

  /** Runs `act` unless another write is in progress. */
  async #write(act: () => Promise<void>): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    this.element.ariaBusy = 'true'
    try {
      await act()
    } finally {
      this.#isWriting = false
      this.element.ariaBusy = 'false'
    }
  }

  #field(options: { label: string; value: Bytes; isReadOnly?: boolean }): ValueField {
    return new ValueField({ ...options, onProblem: (text) => this.#say('bad', text) })
  }

  #say(tone: Tone, text: string, ...more: readonly Child[]): void {
    const hadFocus = this.#notice.contains(document.activeElement)
    setChildren(
      this.#notice,
      html('div', { class: `notice ${tone}` }, html('p', {}, text), ...more),
    )
    if (hadFocus) this.element.focus()
    this.#notice.scrollIntoView({ block: 'nearest' })
  }
}

function keyOf({ key }: Sheet): Bytes {
  return key instanceof Uint8Array ? key : unescapeKey(key.value)
}

/** A put clears the key's lease and deadline, which the user must know before saving. */
function expiryWarning(stored: StoredValue | undefined, attributes: { class?: string }): Child {
  if (stored?.hasLease === true) return html('p', attributes, LEASED)
  if (stored?.expiresAt === undefined) return undefined
  const text = `This key expires at ${stored.expiresAt}. Saving clears that deadline: the key will no longer expire.`
  return html('p', attributes, text)
}

function describe({ value, version, createRevision, modRevision }: StoredValue): string {
  const revisions = `changed at revision ${formatCount(modRevision)} · created at ${formatCount(createRevision)}`
  return `${formatBytes(value.length)} · version ${formatCount(version)} · ${revisions}`
}

function refusalOf({ isOutcomeUnknown, message }: Failure, done: 'saved' | 'deleted'): string {
  if (!isOutcomeUnknown) return `Not ${done}. ${message}`
  return `It may or may not have been ${done}. ${message} Trying again is safe.`
}
