// The settings of a gRPC server in tests that are not about them: default limits and no pings.

import { STREAMS_DEFAULT, TXN_OPS_DEFAULT } from '../../member/src/config/limits.ts'

export const GRPC_SETTINGS = {
  txnOpsMax: TXN_OPS_DEFAULT,
  callsMax: STREAMS_DEFAULT,
  pings: { intervalMs: 0, timeoutMs: 0, spacingMs: 0 },
}
