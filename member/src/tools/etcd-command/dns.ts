// The DNS queries of `raftbase etcd`, behind an interface so that tests need no network.

import dns from 'node:dns/promises'
import { existsSync, readFileSync } from 'node:fs'
import { pause, systemClock, systemTimers } from '../../../../lib/clock.ts'
import type { Parsed } from '../../../../lib/config/typed-text.ts'

export interface SrvTarget {
  readonly name: string
  readonly port: number
}

/** No query rejects: a failure has the resolver's error code as its reason. */
export interface Dns {
  addresses(host: string): Promise<Parsed<readonly string[]>>
  targets(service: string): Promise<Parsed<readonly SrvTarget[]>>
  /** How long a name may take to appear, as that of a new pod does. */
  readonly retryForMs: number
}

const RETRY_MS = 1000
const RESOLV_CONF = '/etc/resolv.conf'

export const systemDns: Dns = {
  addresses: (host) =>
    answerOf(async () => (await dns.lookup(host, { all: true })).map(({ address }) => address)),
  targets: (service) => answerOf(() => searchSrv(service)),
  retryForMs: 30_000,
}

/**
 * True if a query failed because the name has no records. After other failures, that is unknown.
 */
export function isAbsence(reason: string): boolean {
  return reason === 'ENOTFOUND' || reason === 'ENODATA'
}

/** Repeats an attempt until its result is final or the time is up, and returns the last result. */
export async function retry<T>(
  attempt: () => Promise<Parsed<T>>,
  retryForMs: number,
  isFinal: (value: T) => boolean = () => true,
): Promise<Parsed<T>> {
  const deadlineMs = systemClock.monotonicMs() + retryForMs
  for (;;) {
    const result = await attempt()
    if ((result.ok && isFinal(result.value)) || systemClock.monotonicMs() >= deadlineMs)
      return result
    await pauseBetweenQueries()
  }
}

export function pauseBetweenQueries(): Promise<void> {
  return pause(systemTimers, RETRY_MS)
}

/** Unlike Go, Node.js applies no search domains to SRV queries. Pods rely on them. */
async function searchSrv(service: string): Promise<readonly SrvTarget[]> {
  try {
    return await dns.resolveSrv(service)
  } catch (error) {
    if (service.endsWith('.') || !existsSync(RESOLV_CONF)) throw error
    const names = searchDomains(readFileSync(RESOLV_CONF, 'utf8')).map((one) => `${service}.${one}`)
    const answers = await Promise.allSettled(names.map((name) => dns.resolveSrv(name)))
    const first = answers.find((answer) => answer.status === 'fulfilled')
    if (first !== undefined) return first.value
    const errors = answers.flatMap((answer) => (answer.status === 'rejected' ? answer.reason : []))
    throw [error, ...errors].find((one) => !isAbsence(codeOf(one))) ?? error
  }
}

/** The last `search` or `domain` line of a resolv.conf counts. */
export function searchDomains(text: string): readonly string[] {
  const line = [...text.matchAll(/^(?:search|domain)[ \t]([^#;\n]*)/gm)].at(-1)
  return line?.[1]?.match(/[^\s.]\S*/g) ?? []
}

async function answerOf<T>(query: () => Promise<T>): Promise<Parsed<T>> {
  try {
    return { ok: true, value: await query() }
  } catch (error) {
    return { ok: false, reason: codeOf(error) }
  }
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error)
}
