// A program that embeds one member. It takes the flags of a member, so ProcessCluster can run it.

import { createLogger, LogLevels } from '../../../../lib/telemetry/logger.ts'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { optionsFromFlags } from './member-options.ts'

const logger = createLogger({ level: 'info', levels: new LogLevels(), destination: process.stderr })
const member = await startMember({ ...optionsFromFlags(), logger })
await member.closed
