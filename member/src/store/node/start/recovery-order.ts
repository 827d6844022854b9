// Decides what the recovery order in a membership file of phase Recovering means for one member. An
// order is carried out only by the member that it names, on the log that it describes. It runs
// once, because afterwards the directory belongs to another cluster than the order is for. This
// module does no I/O.

import { recoveredClusterIdOf } from '../../../../../lib/contracts/identity.ts'
import type { MembershipDocument } from '../../../../../lib/contracts/membership-file.ts'
import type { Identity } from '../identity.ts'
import type { LogEnd } from '../types.ts'

type OrderDecision =
  /** There is no order, or it is for another member. */
  | { readonly type: 'waits' }
  | { readonly type: 'refuses'; readonly detail: string }
  | { readonly type: 'survives'; readonly clusterId: string; readonly peerUrl: string }

export function evaluateOrder(
  document: MembershipDocument,
  { name, incarnation, clusterId }: Identity,
  end: LogEnd,
): OrderDecision {
  const { phase, recovery, members } = document
  if (phase !== 'Recovering' || document.clusterId !== clusterId) return { type: 'waits' }
  const own = members.find((entry) => entry.name === name)
  if (recovery?.survivor !== name || own === undefined) return { type: 'waits' }
  const refuses = (why: string): OrderDecision => {
    return { type: 'refuses', detail: `recovery ${recovery.requestId} is refused: ${why}` }
  }
  if (own.incarnation !== incarnation) {
    return refuses(`it is for incarnation ${own.incarnation}, and this data is of ${incarnation}`)
  }
  if (end.lastIndex === 0) return refuses('this member has an empty log; choose another survivor')
  if (end.lastIndex !== recovery.lastIndex || end.lastLogTerm !== recovery.lastLogTerm) {
    return refuses(
      `it is for a log that ends at ${positionOf(recovery)}, and this one ends at ${positionOf(end)}`,
    )
  }
  const { peerUrl } = own
  return { type: 'survives', clusterId: recoveredClusterIdOf(clusterId, recovery), peerUrl }
}

/** True if this identity is the result of the document's order. */
export function isOrderDone(
  { phase, recovery, clusterId, token }: MembershipDocument,
  identity: Identity,
): boolean {
  if (phase !== 'Recovering' || clusterId === undefined) return false
  if (recovery?.survivor !== identity.name) return false
  return (
    token === identity.token && identity.clusterId === recoveredClusterIdOf(clusterId, recovery)
  )
}

function positionOf(end: Pick<LogEnd, 'lastIndex' | 'lastLogTerm'>): string {
  return `index ${end.lastIndex} of term ${end.lastLogTerm}`
}
