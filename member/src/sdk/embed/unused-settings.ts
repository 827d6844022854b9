// Warns of settings that have no effect without another one. A member accepts them, as etcd does.

import type { MemberConfig } from '../../config/config.ts'
import { warner } from '../warnings.ts'
import type { MemberLogger } from './logger.ts'
import type { MemberSettings } from './settings.gen.ts'

/** Without a logger, the warnings become process warnings. */
export function warnOfUnusedSettings(
  settings: MemberSettings,
  { tls, listenPeer, listenClient }: MemberConfig,
  logger: MemberLogger | undefined,
): void {
  const warn = (message: string): void => warner(logger)('ignoredSetting', message)
  if (settings.autoCompactionMode !== undefined && settings.autoCompactionRetention === undefined) {
    warn('autoCompactionMode has no effect without autoCompactionRetention')
  }
  // The member logs unused certificates itself.
  if (logger !== undefined) return
  if (tls.peer !== undefined && !listenPeer.some(({ isSecure }) => isSecure)) {
    warn('the peer certificates are unused: change peerUrl to https')
  }
  if (tls.client !== undefined && !listenClient.some(({ isSecure }) => isSecure)) {
    warn('no client URL uses the certificate: change clientUrl to https')
  }
}
