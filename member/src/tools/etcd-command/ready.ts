// Logs the lines with which etcd announces that it serves. Scripts and test harnesses wait for
// them, so they appear only once the cluster knows this member and it can serve requests. A learner
// counts as ready too, although its /readyz fails.

import { systemTimers } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { httpUrl, type ListenAddress, withoutPlainTwins } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import type { MemberView } from '../../store/node/facade.ts'

/**
 * Readiness is polled, because the member does not notify its listeners when its client URLs are
 * recorded.
 */
const POLL_MS = 25

/** Resolves when the member is ready, which may never happen. */
export function whenReady(node: MemberView, config: MemberConfig): Promise<void> {
  const ready = Promise.withResolvers<void>()
  const timer = systemTimers.every(POLL_MS, () => {
    if (!isReady(node, config)) return
    timer.cancel()
    ready.resolve()
  })
  return ready.promise
}

/** `ports` has the port of each listener, which the kernel may have chosen. */
export function logReady(
  log: Logger,
  { listenClient, listenClientHttp, listenMetrics }: MemberConfig,
  ports: ReadonlyMap<ListenAddress, number>,
): void {
  for (const { url } of listenMetrics) log.info({ address: url }, 'serving metrics')
  const kinds = [
    [listenClientHttp.length === 0 ? 'grpc+http' : 'grpc', listenClient],
    ['http', listenClientHttp],
  ] as const
  for (const [traffic, addresses] of kinds) {
    withoutPlainTwins(addresses).forEach(() => log.info('ready to serve client requests'))
    for (const one of addresses) {
      const port = ports.get(one) ?? one.port
      const address = one.path ?? httpUrl({ host: one.host, port }).slice('http://'.length)
      const message = one.isSecure
        ? 'serving client traffic securely'
        : 'serving client traffic insecurely; this is strongly discouraged!'
      log.info({ traffic, address }, message)
    }
  }
}

function isReady(node: MemberView, { advertiseClientUrls }: MemberConfig): boolean {
  const { members, memberId, role, leader, startupPhase } = node.status()
  const own = members.find(({ id }) => id === memberId)
  if (own?.clientUrls.join() !== advertiseClientUrls.join()) return false
  if (role === 'learner') return startupPhase === 'complete' && leader !== undefined
  return node.isReady()
}
