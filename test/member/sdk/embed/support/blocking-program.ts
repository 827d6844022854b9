// A program with a member inside, which stands still for as long as it is told.

import { startMember, type MemberOptions } from '../../../../../member/src/sdk/index.ts'

const member = await startMember(JSON.parse(process.argv[2]!) as MemberOptions)
process.on('message', (ms: number) => {
  const untilMs = performance.now() + ms
  while (performance.now() < untilMs);
  process.send!('awake')
})
process.once('disconnect', () => void member.close())
process.send!('started')
