// A program with an embedded member, which blocks its event loop for as long as the test requests.

import { startMember, type MemberOptions } from '../../../../../member/src/sdk/index.ts'

const member = await startMember(JSON.parse(process.argv[2]!) as MemberOptions)
process.on('message', (ms: number) => {
  const untilMs = performance.now() + ms
  while (performance.now() < untilMs);
  process.send!('awake')
})
process.once('disconnect', () => void member.close())
process.send!('started')
