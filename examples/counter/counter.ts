// A counter with its own state machine. `node counter.ts 5` adds five and prints the sum. The data
// stays in ./data.

import { startMember } from 'raftbase'

await using member = await startMember({ dataDir: './data' })
using counter = await member.machine({
  name: 'counter',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply: (state, add: number) => (state.sum += add),
})

console.log(await counter.propose(Number(process.argv[2] ?? 1)))
