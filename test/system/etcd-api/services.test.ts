// History, watches, locks, elections, and the ways to reach them.
// Compaction comes first: it begins with a store that was never compacted.

import { compactionCases } from './cases/compaction.ts'
import { electionCases } from './cases/election.ts'
import { gatewayCases } from './cases/gateway.ts'
import { jsonCases } from './cases/json.ts'
import { lockCases } from './cases/lock.ts'
import { refusalsCases } from './cases/refusals.ts'
import { transportCases } from './cases/transport.ts'
import { watchCases } from './cases/watch.ts'
import { watchersCases } from './cases/watchers.ts'
import { onSharedServer } from './support/servers.ts'

onSharedServer({
  compaction: compactionCases,
  watch: watchCases,
  watchers: watchersCases,
  lock: lockCases,
  election: electionCases,
  refusals: refusalsCases,
  json: jsonCases,
  gateway: gatewayCases,
  transport: transportCases,
})
