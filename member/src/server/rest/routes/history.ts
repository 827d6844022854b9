// /v1/history/{key} lists the kept versions of a key, a page at a time, with the time and the
// writer of each where the log has recorded them.

import { Buffer } from 'node:buffer'
import { Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import { showTime } from '../../../../../lib/point-in-time.ts'
import { bodyOf } from '../../../net/budget/responses.ts'
import { SLICE_BYTES, slicesOfTexts } from '../../../net/budget/sliced-writer.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import type { KeyValue } from '../../../store/node/types.ts'
import { positiveInteger, type KeyHistory, type KeyVersion } from '../../../wire/rest-contract.ts'
import { entryBytes, fieldJson } from '../key-json.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { readWithinBudget } from '../read-within-budget.ts'
import { KEY_PARAMS, keyOf } from './kv.ts'
import { consistency, json, problems, query, timeout } from './schemas.ts'

const LIMIT_DEFAULT = 100
const LIMIT_MAX = 1_000
const PAGE_BYTES_MAX = 4 * 1024 * 1024

const GET_HISTORY = {
  operationId: 'getHistory',
  summary: 'List the versions of a key, including deletions',
  params: KEY_PARAMS,
  querystring: query({
    revision: positiveInteger('Versions after this revision are left out.'),
    limit: Type.Integer({
      ...positiveInteger('The maximum number of versions per page.', LIMIT_MAX),
      default: LIMIT_DEFAULT,
    }),
    consistency,
    timeout,
  }),
  response: {
    200: json('KeyHistory', 'A page has up to 4 MiB. It is empty for a key without kept versions.'),
    ...problems(413, 500),
  },
}

interface Page {
  readonly head: Omit<KeyHistory, 'versions'>
  /** Values are kept apart, because they are encoded in pieces. */
  readonly versions: readonly { readonly about: KeyVersion; readonly value: Uint8Array }[]
  readonly bytes: number
}

export async function historyRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, limits } = services
  const route = { schema: GET_HISTORY, config: { isQueued: true } }
  app.get('/v1/history/*', route, async (request, reply) => {
    const key = keyOf(request, limits.keyBytesMax)
    const { revision = Infinity, limit = LIMIT_DEFAULT } = request.query
    const read = async (): Promise<Page> => {
      const [member, options] = [node.mustServe(), request.callOptions()]
      member.requests.load.countRead(key, options.caller)
      await member.requests.confirm(request.query.consistency ?? 'linearizable', options)
      member.access.mustHave(options.caller, { type: 'read', key })
      return readPage(member, { key, revision, limit })
    }
    const page = await readWithinBudget(request.scope, services, {
      read,
      bytesOf: (one) => one.bytes,
    })
    reply.type('application/json')
    const slices = slicesOfTexts(pageJson(page))
    return page.bytes > SLICE_BYTES ? bodyOf(slices) : Buffer.concat([...slices])
  })
}

function readPage(
  member: ServingMember,
  wanted: { readonly key: Uint8Array; readonly revision: number; readonly limit: number },
): Page {
  const { store } = member.stateMachine
  const { kvs, next, compactRevision } = store.versions({ ...wanted, bytesMax: PAGE_BYTES_MAX })
  const older = next === undefined ? whatPrecedes(kvs.at(-1), compactRevision) : 'more'
  return {
    head: { revision: store.revision, compactRevision, older, ...defined({ next }) },
    versions: kvs.map((kv) => ({ about: describe(kv, member), value: kv.value })),
    bytes: kvs.reduce((sum, kv) => sum + entryBytes(kv), 0),
  }
}

function whatPrecedes(oldest: KeyValue | undefined, compactRevision: number): KeyHistory['older'] {
  if (oldest !== undefined && oldest.version !== 1) return 'compacted'
  return compactRevision > 0 ? 'unknown' : 'none'
}

function describe(kv: KeyValue, member: ServingMember): KeyVersion {
  const { modRevision: revision, version, createRevision, lease, deadlineMs } = kv
  const written = member.stateMachine.revisions.describe(revision)
  const by = defined({ time: written && showTime(written.timeMs), user: written?.user })
  if (version === 0) {
    const cause = causeOf(kv, written?.timeMs ?? 0, member)
    return { revision, type: 'delete', ...by, ...defined({ cause }) }
  }
  return {
    revision,
    type: 'put',
    ...by,
    version,
    createRevision,
    ...(lease === '' ? {} : { lease }),
    ...(deadlineMs === undefined ? {} : { expiresAt: showTime(deadlineMs) }),
  }
}

/** The store does not record why it deleted a key, but the version before the deletion may tell. */
function causeOf(
  { key, modRevision }: KeyValue,
  timeMs: number,
  { stateMachine }: ServingMember,
): KeyVersion['cause'] {
  const before = { key, revision: modRevision - 1, limit: 1, bytesMax: 0 }
  const [last] = stateMachine.store.versions(before).kvs
  if (last === undefined) return undefined
  if ((last.deadlineMs ?? Infinity) <= timeMs) return 'expiry'
  if (last.disposable !== undefined) return 'maybeEviction'
  return last.lease === '' || stateMachine.leases.has(last.lease) ? undefined : 'maybeLease'
}

/** Yields the JSON of a KeyHistory. */
function* pageJson({ head, versions }: Page): Generator<string, void> {
  yield `${unclosed(head)},"versions":[`
  for (const [i, { about, value }] of versions.entries()) {
    yield (i === 0 ? '' : ',') + unclosed(about)
    if (about.type === 'put') yield* fieldJson(',"value', value)
    yield '}'
  }
  yield ']}'
}

function unclosed(fields: object): string {
  return JSON.stringify(fields).slice(0, -1)
}
