// Gives up a program's locks, leaderships and partitions when its process ends without `close`.
// The event loop has stopped by then, so their work cannot continue, and another thread has to
// revoke their leases. If that fails, they expire.

import type { Access } from '../../../client/dial.ts'
import { startThread } from '../../../server/start-thread.ts'
import type { Lease } from '../../lock-lease.ts'
import { warnAtExit } from '../../warnings.ts'
import { beforeProcessEnd, sharedCell, untilSet } from './process-end.ts'
import type { ReleaseData } from './release-thread.ts'
import { RELEASE_MS, RELEASED, type Revocation } from './revocation.ts'

export class ExitRelease {
  /** Hands the leases to a thread. Without it, as in a simulation, the process is left alone. */
  revoke: ((revocation: Revocation) => void) | undefined
  readonly #leases: () => readonly Lease[]
  #removeHooks: (() => void) | undefined

  constructor(leases: () => readonly Lease[]) {
    this.#leases = leases
  }

  /** A program that never asks for a lock gets no listener. */
  start(): void {
    if (this.revoke === undefined) return
    // `node --watch` restarts a program with a signal, which ends it without the event `exit`.
    this.#removeHooks ??= beforeProcessEnd({
      releasing: () => this.#release(),
      ...(process.env['WATCH_REPORT_DEPENDENCIES'] ? { signalled: () => undefined } : {}),
    })
  }

  stop(): void {
    this.revoke = undefined
    this.#removeHooks?.()
  }

  #release(): (() => boolean) | undefined {
    const { revoke } = this
    this.revoke = undefined
    // The work's signals abort first, which also stops child processes that were given one.
    const leases = this.#leases().flatMap((lease) => lease.abandon() ?? [])
    if (revoke === undefined || leases.length === 0) return undefined
    const outcome = sharedCell()
    try {
      revoke({ leases, outcome })
    } catch {
      warnOfExpiry('no thread could be started for that, as from a bundle')
      return undefined
    }
    const hasEnded = untilSet(outcome, RELEASE_MS)
    return () => {
      if (!hasEnded()) return false
      if (Atomics.load(outcome, 0) !== RELEASED) warnOfExpiry('the cluster did not confirm that')
      return true
    }
  }
}

export function revokeOverNetwork(
  revocation: Revocation,
  endpoints: readonly string[],
  { credentials: { checkServerIdentity, ...credentials } = {}, account }: Access,
): void {
  const acceptsAnyHost = checkServerIdentity !== undefined
  const workerData: ReleaseData = { ...revocation, endpoints, credentials, account, acceptsAnyHost }
  startThread('raftbase-release', { workerData, name: 'raftbase release' })
}

function warnOfExpiry(cause: string): void {
  warnAtExit(
    'unreleasedLocks',
    `this process could not release its locks at its exit, because ${cause}, so others may wait until they expire: await cluster.close() before the exit`,
  )
}
