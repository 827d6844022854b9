// Provides snapshots that real versions of etcd have saved, together with what etcd 3.7 serves from
// each of them and what its etcdutl prints. record.ts writes these files.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { gunzipSync } from 'node:zlib'

export const TESTDATA = join(import.meta.dirname, 'testdata')
export const FIXTURES = [
  '3.4.23',
  '3.5.16',
  '3.6.4',
  '3.7.3',
  '3.7.3-bumped',
  '3.7.3-empty',
] as const
export const PASSWORDS = { root: 'root-password', alice: 'pässwörd ✓' } as const

export interface Fixture {
  readonly bytes: Buffer
  /** This is the output of `etcdutl snapshot status` for each format. */
  readonly status: Readonly<Record<string, string>>
  readonly served: Readonly<Record<string, unknown>>
}

export function fixture(name: (typeof FIXTURES)[number]): Fixture {
  const recorded = JSON.parse(readFileSync(join(TESTDATA, `${name}.json`), 'utf8')) as Fixture
  return { ...recorded, bytes: gunzipSync(readFileSync(join(TESTDATA, `${name}.db.gz`))) }
}

interface Answer {
  readonly header?: { readonly revision: string }
  readonly message?: string
  readonly token?: string
  readonly kvs?: readonly object[]
  readonly leases?: readonly { readonly ID: string }[]
  readonly grantedTTL?: string
  readonly keys?: readonly string[]
  readonly users?: readonly string[]
  readonly roles?: readonly string[]
  readonly perm?: readonly object[]
  readonly authRevision?: string
}

const EVERY_KEY = { key: 'AA==', range_end: 'AA==' }
/** No fixture has more history than this. */
const REVISIONS = 30

function post(url: string, request: object, token: string | undefined): Promise<Response> {
  const headers = token === undefined ? {} : { authorization: token }
  return fetch(url, { method: 'POST', body: JSON.stringify(request), headers })
}

export function gateway(url: string, token?: string) {
  return async (path: string, request: object = {}): Promise<Answer> =>
    (await (await post(`${url}/v3/${path}`, request, token)).json()) as Answer
}

/** Collects all that a client can see of the state, and then revokes the leases. */
export async function servedBy(url: string): Promise<Fixture['served']> {
  const login = (name: string, password: string) =>
    gateway(url)('auth/authenticate', { name, password })
  const { token } = await login('root', PASSWORDS.root)
  const call = gateway(url, token)
  const asAlice = gateway(url, (await login('alice', PASSWORDS.alice)).token)
  const latest = Number((await call('kv/range', EVERY_KEY)).header!.revision)
  const served: Record<string, unknown> = {
    authRevision: (await call('auth/status')).authRevision,
    wrongPassword: (await login('alice', 'wrong')).message,
    noPassword: (await login('certified', '')).message,
    anonymous: keysIn(await gateway(url)('kv/range', EVERY_KEY)),
    permitted: keysIn(await asAlice('kv/range', { key: btoa('app/'), range_end: btoa('app0') })),
    forbidden: keysIn(await asAlice('kv/range', { key: btoa('large') })),
  }
  let oldest = latest
  for (let revision = latest; revision > Math.max(0, latest - REVISIONS); revision--) {
    const answer = await call('kv/range', { ...EVERY_KEY, revision })
    served[`revision ${revision}`] = keysIn(answer)
    if (answer.message !== undefined) break
    oldest = revision
  }
  for (const name of (await call('auth/user/list')).users ?? []) {
    served[`user ${name}`] = (await call('auth/user/get', { name })).roles ?? []
  }
  for (const role of (await call('auth/role/list')).roles ?? []) {
    served[`role ${role}`] = (await call('auth/role/get', { role })).perm ?? []
  }
  const { leases = [] } = await call('lease/leases')
  for (const ID of leases.map((lease) => lease.ID).toSorted()) {
    const { grantedTTL, keys = [] } = await call('lease/timetolive', { ID, keys: true })
    served[`lease ${ID}`] = [grantedTTL, ...keys.toSorted()].join(' ')
    await call('lease/revoke', { ID })
  }
  await call('kv/put', { key: btoa('app/counter'), value: btoa('the end') })
  const watch = { create_request: { ...EVERY_KEY, start_revision: oldest, prev_kv: true } }
  return {
    ...served,
    events: summarize(await eventsIn(await post(`${url}/v3/watch`, watch, token))),
  }
}

async function eventsIn({ body }: Response): Promise<readonly object[]> {
  const input = Readable.fromWeb(body!)
  const events: object[] = []
  for await (const line of createInterface({ input })) {
    events.push(
      ...((JSON.parse(line) as { result: { events?: typeof events } }).result.events ?? []),
    )
    if (line.includes(btoa('the end'))) break
  }
  input.destroy()
  return events
}

function keysIn({ message, kvs = [] }: Answer): string {
  return message ?? summarize(kvs)
}

function summarize(items: readonly object[]): string {
  const hash = createHash('sha256').update(JSON.stringify(items)).digest('hex')
  return `${items.length} with the hash ${hash.slice(0, 16)}`
}
