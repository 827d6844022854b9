// Executes the shell's statements on a member, and prints their results as text or JSON.

import { isUtf8 } from 'node:buffer'
import { unreachable } from '../../../lib/assert.ts'
import type {
  DeleteResult,
  KeyEntry,
  KeyList,
  Nodes,
  PutResult,
} from '../../../member/src/wire/rest-contract.ts'
import { Failure, isFailure } from '../failure.ts'
import { objectIn } from '../kube/streams.ts'
import type { Members } from '../members/members.ts'
import { type Output, plainText, tableOf } from '../output.ts'
import { shellHelp, type Statement } from './statement.ts'
import { quoted } from './words.ts'

const PAGE_SIZE = 1000

interface SessionOptions {
  readonly members: Members
  readonly output: Output
  readonly isJson: boolean
  readonly isSerializable: boolean
}

export class Session {
  readonly #options: SessionOptions
  readonly #members: Members

  constructor(options: SessionOptions) {
    this.#options = options
    this.#members = options.members
  }

  /** The caller handles `quit`. */
  execute(statement: Statement, signal: AbortSignal): Promise<void> {
    const { verb } = statement
    switch (verb) {
      case 'get':
        return this.#get(statement, signal)
      case 'put':
      case 'del':
        return this.#change(statement, signal)
      case 'list':
      case 'keys':
        return this.#list(statement, signal)
      case 'watch':
        return this.#watch(statement, signal)
      case 'members':
        return this.#nodes(signal)
      case 'help':
        return this.#options.output.lines(shellHelp())
      case 'quit':
        return Promise.resolve()
      default:
        return unreachable(verb)
    }
  }

  /** Reads one page of keys. */
  async page(query: Readonly<Record<string, string | number | undefined>>, signal: AbortSignal) {
    const path = `/v1/kv${this.#readQuery(query)}`
    return this.#members.json<KeyList>(await this.#members.requestAny({ path, signal }))
  }

  async #get({ key, number: revision }: Statement, signal: AbortSignal): Promise<void> {
    const { output, isJson } = this.#options
    const path = pathOf(key) + this.#readQuery({ revision })
    const response = await this.#members.requestAny({ path, signal })
    if (response.status === 404) throw new Failure('notFound', `there is no key ${quoted(key)}`)
    if (response.status !== 200) throw await this.#members.refusalOf(response)
    const { body, headers } = response
    if (isJson) {
      const [createRevision, modRevision, version] = [
        'create-revision',
        'mod-revision',
        'version',
      ].map((name) => Number(headers[`raftbase-${name}`]))
      const entry = { ...fieldOf('key', key), ...fieldOf('value', body) }
      return this.#print({ ...entry, createRevision, modRevision, version }, '')
    }
    const lines = body.toString().replaceAll(/[\n\t]/g, '')
    const isAsItIs = !output.isTerminal || (isUtf8(body) && plainText(lines) === lines)
    return output.write(isAsItIs ? Buffer.concat([body, Buffer.from('\n')]) : `${quoted(body)}\n`)
  }

  async #change({ verb, key, value }: Statement, signal: AbortSignal): Promise<void> {
    const how = verb === 'put' ? { method: 'PUT', body: value } : { method: 'DELETE' }
    const response = await this.#members.requestAny({ ...how, path: pathOf(key), signal })
    const result = await this.#members.json<PutResult | DeleteResult>(response)
    const what = 'deleted' in result ? `deleted ${result.deleted}` : 'OK'
    return this.#print(result, `${what}, revision ${result.revision}`)
  }

  /** Every page is read at the revision of the first. */
  async #list({ verb, key, number }: Statement, signal: AbortSignal): Promise<void> {
    let left = number ?? Infinity
    let more: { readonly after: string; readonly revision: number } | undefined
    do {
      const limit = Math.min(left, PAGE_SIZE)
      const { keys, next, revision } = await this.page(
        { prefix: key.toString(), limit, ...more },
        signal,
      )
      for (const entry of keys) {
        const { value: _text, valueBase64: _bytes, ...bare } = entry
        const displayed = verb === 'keys' ? bare : entry
        await this.#print(displayed, wordsFor(displayed))
      }
      left -= keys.length
      more = next === undefined ? undefined : { after: next, revision: more?.revision ?? revision }
    } while (more !== undefined && left > 0)
    if (more !== undefined) this.#options.output.remark('There are more keys.')
  }

  /**
   * A broken watch ends with an error that says where to resume, so no change is missed silently.
   */
  async #watch({ key, number }: Statement, signal: AbortSignal): Promise<void> {
    let since = number
    let why = 'the member closed it'
    try {
      const path = `/v1/watch${queryOf({ prefix: key.toString(), since })}`
      for await (const { event, id, data } of this.#members.events(path, signal)) {
        const entry = objectIn(data ?? '') as KeyEntry | undefined
        if (event === 'compacted')
          throw new Failure('refused', 'the changes that come next are compacted')
        if (entry !== undefined) {
          const line = `${entry.modRevision} ${event === 'put' ? 'put' : 'del'} ${wordsFor(entry)}`
          await this.#print({ type: event, ...entry }, line)
        }
        if (id !== undefined) since = Number(id)
      }
    } catch (error) {
      if (!isFailure(error, 'broken', 'unreachable')) throw error
      why = error.message
    }
    if (signal.aborted) return
    this.#members.forget()
    throw new Failure(
      'broken',
      `the watch has ended: ${why}; resume with: watch ${quoted(key)} ${since ?? ''}`,
    )
  }

  async #nodes(signal: AbortSignal): Promise<void> {
    const response = await this.#members.requestAny({ path: '/cluster/nodes', signal })
    const found = await this.#members.json<Nodes>(response)
    const rows = found.nodes.map(({ name, status, version, id }) => [name, status, version, id])
    return this.#print(found, tableOf([['MEMBER', 'ROLE', 'VERSION', 'ID'], ...rows]).join('\n'))
  }

  #readQuery(query: Readonly<Record<string, string | number | undefined>>): string {
    return queryOf({
      ...query,
      consistency: this.#options.isSerializable ? 'serializable' : undefined,
    })
  }

  #print(data: object, text: string): Promise<void> {
    return this.#options.output.lines([this.#options.isJson ? JSON.stringify(data) : text])
  }
}

export function bytesIn(entry: KeyEntry, field: 'key' | 'value'): Buffer | undefined {
  const [text, base64] = [entry[field], entry[`${field}Base64`]]
  if (text !== undefined) return Buffer.from(text)
  return base64 === undefined ? undefined : Buffer.from(base64, 'base64')
}

function wordsFor(entry: KeyEntry): string {
  const words = [bytesIn(entry, 'key'), bytesIn(entry, 'value')]
  return words.flatMap((word) => (word === undefined ? [] : [quoted(word)])).join(' ')
}

function fieldOf(name: string, bytes: Buffer): Readonly<Record<string, string>> {
  return isUtf8(bytes)
    ? { [name]: bytes.toString() }
    : { [`${name}Base64`]: bytes.toString('base64') }
}

function pathOf(key: Buffer): string {
  return `/v1/kv/${key.toString('latin1').replaceAll(/[^\w-]/g, escapeByte)}`
}

function escapeByte(character: string): string {
  return `%${character.charCodeAt(0).toString(16).padStart(2, '0')}`
}

function queryOf(query: Readonly<Record<string, string | number | undefined>>): string {
  const parts = Object.entries(query).flatMap(([name, value]) =>
    value === undefined || value === '' ? [] : [`${name}=${encodeURIComponent(value)}`],
  )
  return parts.length === 0 ? '' : `?${parts.join('&')}`
}
