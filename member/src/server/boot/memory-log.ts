// Warns when the quota or the state does not fit the memory limit, and says what to set. Neither
// keeps a member from starting, because the data may come from a version or a container with more
// memory.

import { neededMemoryBytes, safeQuotaBytes } from '../../../../lib/contracts/default-quota.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { MemoryConfig } from '../../config/memory-config.ts'
import type { NodeStatus } from '../../store/node/types.ts'

const MIB = 1024 * 1024
/** The suggested quota lets the state grow by this factor. */
const HEADROOM = 1.25

type Usage = Pick<NodeStatus, 'isLogRead' | 'quotaBytes' | 'quotaUsedBytes'>

/** Returns a check to be called periodically. It logs each condition when that begins. */
export function memoryCheck(
  { memoryLimitBytes, machineBytes }: Pick<MemoryConfig, 'memoryLimitBytes' | 'machineBytes'>,
  log: Pick<Logger, 'warn'>,
): (usage: Usage) => void {
  const safeBytes = safeQuotaBytes(memoryLimitBytes)
  let checkedQuotaBytes = 0
  let wasOver = false
  let hasOutgrownMachine = false
  return ({ isLogRead, quotaBytes = Infinity, quotaUsedBytes }) => {
    if (!isLogRead) return
    if (quotaBytes !== checkedQuotaBytes && quotaBytes > safeBytes) {
      const cure = `raise the memory limit, or set -quota-backend-bytes=${safeBytes}`
      log.warn({ memoryLimitBytes, quotaBytes, cure }, 'quota is too large for the memory limit')
    }
    checkedQuotaBytes = quotaBytes
    const isOver = quotaUsedBytes > Math.max(safeBytes, quotaBytes)
    if (isOver && !wasOver) {
      const wanted = Math.ceil((quotaUsedBytes * HEADROOM) / MIB) * MIB
      const cure =
        `set -quota-backend-bytes=${wanted} and give the member ` +
        `${neededMemoryBytes(wanted) / MIB} MiB of memory, or delete keys and compact`
      const fields = { memoryLimitBytes, quotaBytes, quotaUsedBytes, cure }
      log.warn(fields, 'state is too large for the memory limit')
    }
    wasOver = isOver
    // Installing a snapshot takes two states. Compactions cross this line often, so it warns once.
    if (!hasOutgrownMachine && 2 * quotaUsedBytes > machineBytes) {
      hasOutgrownMachine = true
      const cure = 'use a machine with more memory, or delete keys and compact the history'
      log.warn({ machineBytes, quotaUsedBytes, cure }, 'state is too large for the machine')
    }
  }
}
