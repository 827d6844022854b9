// Runs one operation through the REST API, and reports its outcome as precisely as the API does:
// done, definitely not applied, or unknown.

import type {
  Outcome,
  ReadValue,
  Request,
} from '../../../../member/src/simulator/checkers/history.ts'
import { headerOf, type PlainResponse, PlainHttp } from '../../../support/plain-http.ts'

/** This is longer than any deadline in the member. */
const CLIENT_TIMEOUT_MS = 15_000

/** One response of `/v1/kv`. */
export interface Page {
  readonly revision: number
  readonly keys: readonly (ReadValue & { readonly key: string })[]
  readonly next?: string
}

export class RestClient {
  readonly #http = new PlainHttp()

  /** Runs the operation. It never rejects. */
  async run(api: string, request: Request, timeoutMs: number): Promise<Outcome> {
    const { method, query } = lineOf(request)
    const path = `/v1/kv/${encodeURIComponent(request.key)}?timeout=${timeoutMs}ms${query}`
    const body = request.type === 'put' ? request.value : undefined
    let answer: PlainResponse
    try {
      answer = await this.#http.send({
        origin: api,
        method,
        path,
        body,
        timeoutMs: CLIENT_TIMEOUT_MS,
      })
    } catch (error) {
      // A refused connection means that the request was never sent. After any other error, it may
      // have reached the member.
      const { code } = error as NodeJS.ErrnoException
      if (code === 'ECONNREFUSED') return { type: 'failed', detail: code }
      return { type: 'unknown', detail: String(error) }
    }
    return outcomeOf(request, answer)
  }

  /** Lists the keys after `after` linearizably, or returns undefined if the request fails. */
  async list(api: string, range: { prefix: string; after?: string }): Promise<Page | undefined> {
    const query = new URLSearchParams({ ...range, limit: '1000' })
    const path = `/v1/kv?${query.toString()}`
    const answer = await this.#http
      .send({ origin: api, method: 'GET', path, timeoutMs: CLIENT_TIMEOUT_MS })
      .catch(() => undefined)
    return answer?.status === 200 ? (JSON.parse(answer.body) as Page) : undefined
  }

  close(): void {
    this.#http.close()
  }
}

function lineOf(request: Request): { method: string; query: string } {
  if (request.type === 'put') return { method: 'PUT', query: '' }
  if (request.type === 'delete') return { method: 'DELETE', query: '' }
  const query = request.serializable === true ? '&consistency=serializable' : ''
  return { method: 'GET', query }
}

interface Problem {
  readonly code?: string
  readonly outcome?: string
}

function outcomeOf(request: Request, response: PlainResponse): Outcome {
  const { body } = response
  if (response.status === 200) return done(request, response)
  const problem = parseProblem(body)
  const detail = `${response.status} ${problem.code ?? body.slice(0, 80)}`
  if (request.type === 'get') {
    return problem.code === 'NOT_FOUND'
      ? {
          type: 'done',
          response: { type: 'get', revision: number(response, 'revision'), kv: undefined },
        }
      : { type: 'failed', detail }
  }
  return { type: problem.outcome === 'notApplied' ? 'failed' : 'unknown', detail }
}

function done(request: Request, response: PlainResponse): Outcome {
  const { body } = response
  if (request.type === 'get') {
    const kv = {
      value: body,
      createRevision: number(response, 'create-revision'),
      modRevision: number(response, 'mod-revision'),
      version: number(response, 'version'),
    }
    return { type: 'done', response: { type: 'get', revision: number(response, 'revision'), kv } }
  }
  const result = JSON.parse(body) as Record<string, number>
  const revision = result['revision']!
  if (request.type === 'delete')
    return { type: 'done', response: { type: 'delete', revision, deleted: result['deleted']! } }
  const { version, createRevision } = result as { version: number; createRevision: number }
  return { type: 'done', response: { type: 'put', revision, version, createRevision } }
}

function parseProblem(body: string): Problem {
  try {
    return JSON.parse(body) as Problem
  } catch {
    return {} // The body is not a problem document, so its text is kept as the detail.
  }
}

function number(response: PlainResponse, name: string): number {
  return Number(headerOf(response, `raftbase-${name}`))
}
