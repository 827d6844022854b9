// Handles a member with data while its cluster is being recovered. The member reads where its log
// ends and, if it is the survivor, carries out the membership file's recovery order. Either way it
// stays parked until the file's phase is Running.

import { hasCode, type RaftbaseError } from '../../../../../lib/errors.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { MembershipDocument } from '../../../../../lib/contracts/membership-file.ts'
import { StateMachine } from '../../apply/state-machine.ts'
import type { Identity } from '../identity.ts'
import type { DataDirectoryStatus } from '../types.ts'
import type { DataDirectory } from './data-directory.ts'
import { initialMembershipOf } from './recovery.ts'
import { evaluateOrder } from './recovery-order.ts'
import { FENCED, membersOf, RECOVERED } from './start-plan.ts'
import type { Survivor } from './survivor.ts'

export interface Fenced {
  readonly status: DataDirectoryStatus
  readonly identity: Identity
}

/**
 * Rejects with the errors of Survivor, except for a full disk, which the returned status reports.
 */
export async function stayFenced(options: {
  readonly survivor: Survivor
  readonly directory: DataDirectory
  /**
   * Returns the file's current contents. Reading the log takes long, and the order can be withdrawn
   * meanwhile.
   */
  readonly document: () => MembershipDocument
  readonly log: Logger
}): Promise<Fenced> {
  const { survivor, directory, document, log } = options
  const { identity } = directory
  let status: DataDirectoryStatus = FENCED
  try {
    const logEnd = await survivor.readLogEnd(directory)
    status = { ...FENCED, logEnd }
    const decision = evaluateOrder(document(), identity, logEnd)
    if (decision.type === 'waits') return { status, identity }
    if (decision.type === 'refuses') {
      return { status: { ...status, code: 'INVALID_ARGUMENT', detail: decision.detail }, identity }
    }
    const { clusterId, peerUrl } = decision
    const fields = { requestId: document().recovery?.requestId, ...logEnd, newCluster: clusterId }
    log.warn(fields, 'creating a new cluster from this member: writes that it lacks are lost')
    const initialState = new StateMachine(
      initialMembershipOf(identity.token, membersOf(identity.initialCluster)),
    )
    const isWanted = (): boolean => {
      const now = evaluateOrder(document(), identity, logEnd)
      return now.type === 'survives' && now.clusterId === clusterId
    }
    const made = await survivor.makeCluster({
      directory,
      initialState,
      clusterId,
      peerUrl,
      isWanted,
    })
    if (made !== undefined) return { status: RECOVERED, identity: made }
    log.warn(fields, 'the recovery was canceled, and nothing has changed')
    return { status, identity }
  } catch (error) {
    if (!hasCode(error, 'NO_SPACE')) throw error
    const { code } = error as RaftbaseError
    const detail = 'the recovery needs space for one more snapshot on this volume: make it larger'
    return { status: { ...status, code, detail }, identity }
  }
}
