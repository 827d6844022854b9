// A program that embeds one member. It takes the flags of a member, so ProcessCluster can run it.

import { createLogger, LogLevels } from '../../../lib/telemetry/logger.ts'
import { startMember } from '../../../member/src/sdk/index.ts'

const settings = process.argv.slice(2).map((flag) => {
  const [, name, value] = /^-([^=]+)=(.*)$/.exec(flag)!
  return [name!.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), value] as const
})
const logger = createLogger({ level: 'info', levels: new LogLevels(), destination: process.stderr })
const member = await startMember({ ...Object.fromEntries(settings), logger })
await member.closed
