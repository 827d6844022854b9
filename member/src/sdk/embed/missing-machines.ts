// Finds the state machines that exist in the cluster but that this program has not opened. The
// member stores their commands like any other keys and applies none, so nothing diverges. However,
// a program that was meant to run such a machine must be notified.

import { Buffer } from 'node:buffer'
import { prefixEnd } from '../../../../lib/bytes.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { MACHINES_PREFIX } from '../machine/layout.ts'
import { RANGE } from '../../client/methods.ts'
import { newRangeRequest } from '../../wire/kv.gen.ts'

/** The first scan also waits this long, which gives the program time to open its machines. */
const SCAN_INTERVAL_MS = 5000
/** A scan sends one request for each name below the prefix, up to this limit. */
const NAMES_MAX = 100
const MACHINE_KEY = new RegExp(`^${MACHINES_PREFIX}([^/]+)/(log/|snapshot)?`)

export interface MissingMachineListener {
  /** Scans are skipped while this returns false. */
  isInterested(): boolean
  /** This is called once for each missing machine. */
  missing(name: string): void
  /** A failed scan does not stop later scans. */
  scanFailed(error: unknown): void
}

export class MissingMachines {
  readonly #rpc: RpcClient
  readonly #listener: MissingMachineListener
  readonly #stopping = new AbortController()
  /** The machines that the program has opened, or that were already reported as missing. */
  readonly #settled = new Set<string>()

  constructor(rpc: RpcClient, listener: MissingMachineListener) {
    this.#rpc = rpc
    this.#listener = listener
  }

  opened(name: string): void {
    this.#settled.add(name)
  }

  /** Resolves after `stop`. Rejects only if the listener throws. */
  async run(): Promise<void> {
    const { signal } = this.#stopping
    for (;;) {
      await this.#rpc.pause(SCAN_INTERVAL_MS, signal)
      if (signal.aborted) return
      if (!this.#listener.isInterested()) continue
      for (const name of await this.#scan(signal)) {
        if (this.#settled.has(name)) continue
        this.#settled.add(name)
        this.#listener.missing(name)
      }
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #scan(signal: AbortSignal): Promise<readonly string[]> {
    try {
      return await machineNames(this.#rpc, signal)
    } catch (error) {
      if (!signal.aborted) this.#listener.scanFailed(error)
      return []
    }
  }
}

/** Reads the first key of each machine from this member's own state, and skips the others. */
async function machineNames(rpc: RpcClient, signal: AbortSignal): Promise<readonly string[]> {
  const names: string[] = []
  let key: Uint8Array = Buffer.from(MACHINES_PREFIX)
  const rest = { rangeEnd: prefixEnd(key), limit: 1n, keysOnly: true, serializable: true }
  for (let requestCount = 0; requestCount < NAMES_MAX; requestCount++) {
    const { kvs } = await rpc.call(RANGE, newRangeRequest({ key, ...rest }), { signal })
    const first = kvs[0]?.key
    if (first === undefined) break
    const [, name, part] = MACHINE_KEY.exec(Buffer.from(first).toString()) ?? []
    if (name !== undefined && part !== undefined) names.push(name)
    key =
      name === undefined
        ? Buffer.concat([first, Buffer.of(0)])
        : prefixEnd(Buffer.from(`${MACHINES_PREFIX}${name}/`))
  }
  return names
}
