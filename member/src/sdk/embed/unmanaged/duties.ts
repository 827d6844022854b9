// The periodic work in the thread of a member that neither the operator nor `raftbase dev` manages.

import { systemTimers } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { Warn } from '../../../client/warning-codes.ts'
import type { RunningMember } from '../../../server/boot/server.ts'
import type { MemberConfig } from '../../../config/config.ts'
import { findMovedPeers, type JoinEndpoints } from './moved-peers.ts'
import { type PeersExpected, StateWarnings } from './state-warnings.ts'

const CHECK_MS = 1000
const SEARCH_MS = 2000

export interface UnmanagedThreadData {
  readonly peersExpected?: PeersExpected
  readonly join?: JoinEndpoints | undefined
}

/** Returns a function that ends the work. */
export function startDuties(
  node: RunningMember['node'],
  { peersExpected, join }: UnmanagedThreadData,
  {
    config,
    log,
    warn,
  }: { readonly config: MemberConfig; readonly log: Logger; readonly warn: Warn },
): () => void {
  const warnings = new StateWarnings(config, peersExpected, warn)
  const changed = (): void =>
    warnings.changed({
      status: node.status(),
      isReady: node.isReady(),
      hasUsers: node.access?.isEnabled === true,
    })
  const unsubscribe = node.onChange(changed)
  changed()
  const ending = new AbortController()
  const { signal } = ending
  const checks = systemTimers.every(CHECK_MS, () => warnings.tick(node.status()))
  const searches =
    join && systemTimers.every(SEARCH_MS, () => void findMovedPeers(node, join, { log, signal }))
  return () => {
    unsubscribe()
    checks.cancel()
    searches?.cancel()
    ending.abort()
  }
}
