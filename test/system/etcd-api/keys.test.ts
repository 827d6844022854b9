// Keys, ranges and transactions.
// The revisions come first: they begin with a store that was never written to.

import { intervalsCases } from './cases/intervals.ts'
import { largeReadsCases } from './cases/large-reads.ts'
import { putsCases } from './cases/puts.ts'
import { rangeStreamCases } from './cases/range-stream.ts'
import { rangesCases } from './cases/ranges.ts'
import { revisionsCases } from './cases/revisions.ts'
import { txnCases } from './cases/txn.ts'
import { txnRefusalsCases } from './cases/txn-refusals.ts'
import { onSharedServer } from './support/servers.ts'

onSharedServer({
  revisions: revisionsCases,
  intervals: intervalsCases,
  puts: putsCases,
  ranges: rangesCases,
  txn: txnCases,
  'txn-refusals': txnRefusalsCases,
  'range-stream': rangeStreamCases,
  'large-reads': largeReadsCases,
})
