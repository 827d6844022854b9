// A client with the habits of APISIX, which no package registry has. It speaks JSON, presents a
// certificate and also logs in, keeps its token whatever the answers, and sends revisions back with
// 14 digits, as Lua prints numbers. APISIX logs in again after some minutes; this client never does.

import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { call, credential, open, rangeOf, type RangeResponse, userAgent } from './https.ts'

const ROUTES = '/apisix/routes/'
const PATCHED = btoa('/apisix/plugins')
const WATCH_MS = 50_000
const API = `${credential('endpoints')}/v3`

const agent = userAgent()
const login = { name: credential('username'), password: credential('password') }
const { token } = await call<{ token: string }>(`${API}/auth/authenticate`, { agent }, login)
const options = { agent, headers: { authorization: token } }

let cache = new Set<string>()

function asInLua(revision: number): number {
  return Number(revision.toPrecision(14))
}

/** The write is conditional on a revision that was just read, like a PATCH of the Admin API. */
async function write(name: string): Promise<void> {
  const { kvs } = await call<RangeResponse>(`${API}/kv/range`, options, { key: PATCHED })
  const mod_revision = asInLua(Number(kvs?.[0]?.mod_revision ?? 0))
  const compare = [{ key: PATCHED, target: 'MOD', result: 'EQUAL', mod_revision }]
  const success = [PATCHED, btoa(ROUTES + name)].map((key) => ({ request_put: { key } }))
  const txn = await call<{ succeeded?: true }>(`${API}/kv/txn`, options, { compare, success })
  if (!txn.succeeded) throw new Error(`the comparison with revision ${mod_revision} failed`)
}

interface WatchLine {
  readonly result?: {
    readonly compact_revision?: string
    readonly events?: readonly { readonly kv: { key: string; mod_revision: string } }[]
  }
}

/** Lists the routes and follows them, until the revision to resume from has been compacted. */
async function follow(): Promise<void> {
  const list = await call<RangeResponse>(`${API}/kv/range`, options, rangeOf(ROUTES))
  cache = new Set(list.kvs?.map(({ key }) => key))
  for (let revision = Number(list.header.revision); ; await sleep(200)) {
    try {
      const create_request = { ...rangeOf(ROUTES), start_revision: asInLua(revision + 1) }
      const signal = AbortSignal.timeout(WATCH_MS)
      const input = await open(`${API}/watch`, { ...options, signal }, { create_request })
      for await (const line of createInterface({ input })) {
        const { compact_revision, events = [] } = (JSON.parse(line) as WatchLine).result ?? {}
        if (compact_revision !== undefined) return
        for (const { kv } of events) {
          cache.add(kv.key)
          revision = Number(kv.mod_revision)
        }
      }
    } catch (error) {
      console.info(`the watch ended: ${String(error)}`)
    }
  }
}

createServer(({ method, url = '' }, response) => {
  if (method === 'GET') {
    response.end(JSON.stringify([...cache].map((key) => atob(key).slice(ROUTES.length))))
    return
  }
  write(url.slice(1)).then(
    () => response.end(),
    (error: unknown) => response.writeHead(502).end(String(error)),
  )
}).listen(8000)

for (; ; await sleep(1000)) {
  await follow().catch((error: unknown) => console.info(`the list failed: ${String(error)}`))
}
