// Compares `raftbase/bullmq` with BullMQ on a real Redis, under the BullMQ of the lock file.

import { describe } from 'vitest'
import { ROOT } from '../../support/documents.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { hasPrograms } from '../../support/tools.ts'
import { compareWithRedis } from './support/suite.ts'

describe.runIf(hasPrograms('the comparison of BullMQ', 'redis-server'))('beside Redis', () => {
  compareWithRedis({ classes: ROOT, control: ROOT, seedCount: IS_NIGHTLY ? 50 : 6 })
})
