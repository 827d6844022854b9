// /v1/revision translates a time into the revision that the store had then. The read is
// linearizable. If the log does not determine the revision, the request is refused.

import { Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { parsePointInTime, showTime } from '../../../../../lib/point-in-time.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import type { Revision } from '../../../wire/rest-contract.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { invalidArgument } from '../target.ts'
import { json, problems, query, timeout } from './schemas.ts'

/** The log has times from this feature level on. */
const TIME_LEVEL = 2
const TIME_ACCEPTED = 'a time with its zone, such as 2027-01-31T14:05:00Z'
const LISTED_REVISIONS_MAX = 8

const GET_REVISION = {
  operationId: 'getRevision',
  summary: 'The revision that the store has now, or had at a time',
  querystring: query({
    time: Type.String({
      description: 'RFC 3339. The default is the present.',
      'x-accepted': TIME_ACCEPTED,
    }),
    timeout,
  }),
  response: { 200: json('Revision', 'The answer is linearizable.'), ...problems(409, 410, 500) },
}

export async function revisionRoutes(app: TypedApp, { node }: Services): Promise<void> {
  const route = { schema: GET_REVISION, config: { isQueued: true } }
  app.get('/v1/revision', route, async (request): Promise<Revision> => {
    const { time } = request.query
    const timeMs = time === undefined ? undefined : parseTime(time)
    const member = node.mustServe()
    await member.requests.confirm('linearizable', request.callOptions())
    const { store, lineage } = member.stateMachine
    return {
      revision: timeMs === undefined ? store.revision : revisionAt(member, timeMs),
      time: showTime(timeMs ?? presentMs(member)),
      compactRevision: Math.max(0, store.compactRevision),
      clusterId: member.clusterId,
      ...defined({ lineage }),
    }
  })
}

function parseTime(text: string): number {
  const parsed = parsePointInTime(text, undefined)
  if (parsed.ok && parsed.value.kind === 'time') return parsed.value.timeMs
  const message = `the time ${parsed.ok ? 'is a plain number' : parsed.reason}`
  throw invalidArgument(message, { field: 'time', accepted: TIME_ACCEPTED })
}

/** The leader's estimate of the cluster time may be slightly ahead of this member's. */
function presentMs(member: ServingMember): number {
  return Math.max(member.clusterTimeMs(), member.stateMachine.timeMs)
}

function revisionAt(member: ServingMember, timeMs: number): number {
  const { level, revisions, store } = member.stateMachine
  const details = { revision: store.revision, compactRevision: store.compactRevision }
  if (level < TIME_LEVEL) {
    const message = `times need feature level ${TIME_LEVEL}: name a revision instead, and run "raftbase finalize" to record times from then on`
    throw new RaftbaseError('LEVEL_UNSUPPORTED', message)
  }
  if (timeMs > presentMs(member)) {
    const message = `the time is in the future: the cluster's time is ${showTime(presentMs(member))}`
    throw new RaftbaseError('REVISION_FUTURE', message, { details })
  }
  const found = revisions.at(timeMs, member.clusterTimeMs())
  if (found.kind === 'found') return found.revision
  if (found.kind === 'ambiguous') {
    const listed = found.revisions.slice(0, LISTED_REVISIONS_MAX).join(', ')
    const message = `the cluster's clock was set back, so this time occurred at the revisions ${listed}`
    throw invalidArgument(message, { field: 'time', accepted: 'another time, or use a revision' })
  }
  const message =
    found.earliestMs === undefined
      ? 'the cluster has not recorded any time yet: name a revision instead'
      : `the time is before the kept history, which begins at ${showTime(found.earliestMs)}`
  throw new RaftbaseError('REVISION_COMPACTED', message, { details })
}
