// A program with a skewed clock that joins a cluster and prints each tick that it starts.

import { type MemberOptions, startMember } from '../../../../../member/src/sdk/index.ts'

const [settings = '', skewMs = '0'] = process.argv.slice(2)
const now = Date.now.bind(Date)
Date.now = () => now() + Number(skewMs)
process.once('disconnect', () => process.exit())

const member = await startMember(JSON.parse(settings) as MemberOptions)
process.send!('joined')
await member.schedule(
  'test',
  '* * * * * *',
  ({ scheduledAt, token }) => console.log(scheduledAt.getTime(), token),
  { ttlSeconds: 2, missed: 'all' },
)
