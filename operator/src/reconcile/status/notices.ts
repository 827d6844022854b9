// Derives `status.notices` and their events: slow members, advice about placement, and why a move or
// an annotation has no effect. They are no conditions, because the cluster may well be healthy.

import { defined } from '../../../../lib/defined.ts'
import type { Notice, RaftClusterStatus } from '../../api/crd-types.gen.ts'
import { MOVE_ANNOTATION, REPLACE_ANNOTATION } from '../../api/labels.ts'
import { isMove, moveCommand, requestFor } from '../../api/move.ts'
import type { PlannedEvent } from '../actions.ts'
import { delayOf, obstacleOf } from '../operations/move.ts'
import { isLost } from '../operations/replace.ts'
import { whyPinned } from '../operations/rollout.ts'
import { dueMoves } from '../placement/due-moves.ts'
import type { Improvement } from '../placement/improvement.ts'
import type { Model } from '../steps/model.ts'
import { clientCertificateNotices } from './client-certificates.ts'
import { exposureNotices } from './exposure.ts'
import { describeImprovement } from './placement.ts'
import { userNotices } from './users.ts'

const VALUE_LENGTH_MAX = 100

export function noticesOf(model: Model, better: Improvement | undefined): Notice[] | undefined {
  if (!model.hasFormed || model.isDeleting) return undefined
  const { operation } = model.work
  const due = dueMoves(model)
  const notices = due.flatMap((move): Notice[] => {
    const { name: member } = move.member
    if (isMove(operation) && operation?.member === member) return []
    const obstacle = obstacleOf(model, move)
    const why = obstacle ?? delayOf(model, move) ?? 'another operation must end first'
    const reason = obstacle === undefined ? 'MovePending' : 'MoveBlocked'
    return [{ reason, member, message: `${member} does not move yet: ${why}` }]
  })
  const held = model.members.find(({ name }) => name === operation?.member)
  const pinned = held && operation?.step === 'AwaitNode' ? whyPinned(model, held) : undefined
  if (held !== undefined && pinned !== undefined && due.length === 0) {
    notices.push({ reason: 'RestartHeld', member: held.name, message: `${held.name}: ${pinned}` })
  }
  if (better !== undefined && due.length === 0 && operation === undefined) {
    notices.push({ reason: 'PoorPlacement', message: describeImprovement(model, better) })
  }
  for (const { name: member } of model.members.filter(({ report }) => report?.isSlow)) {
    const message = `${member} is much slower than its peers: check its CPU limit, and the load and network of its node`
    notices.push({ reason: 'MemberSlow', member, message })
  }
  notices.push(
    ...userNotices(model),
    ...clientCertificateNotices(model),
    ...exposureNotices(model),
    ...[MOVE_ANNOTATION, REPLACE_ANNOTATION].flatMap((one) => answerTo(model, one) ?? []),
  )
  return notices.length === 0 ? undefined : notices
}

/** Says why an annotation of the form `MEMBER@INCARNATION` has no effect. */
function answerTo(model: Model, annotation: string): Notice | undefined {
  const { cluster, members, work } = model
  const value = cluster.metadata.annotations?.[annotation]
  if (value === undefined) return undefined
  const [, name, number] = /^(.+)@([1-9]\d*)$/.exec(value) ?? []
  const { type, member: subject } = work.operation ?? {}
  if (name && name === subject && (type === 'Replace' || type === 'ResizeStorage')) return undefined
  const request = `the annotation ${annotation}=${JSON.stringify(value.slice(0, VALUE_LENGTH_MAX))}`
  const ignored = (why: string): Notice => {
    return { reason: 'RequestIgnored', message: `${request} has no effect: ${why}` }
  }
  const member = members.find((one) => one.name === name)
  const incarnation = member?.entry?.incarnation ?? 0
  if (member === undefined || Number(number) > incarnation) {
    const valid = members.map((one) => requestFor(one.name, one.entry?.incarnation))
    return ignored(`remove it, or set it to one of ${valid.join(', ')}`)
  }
  if (Number(number) < incarnation) {
    const current = requestFor(member.name, incarnation)
    const message = `${request} is fulfilled and can be removed: that member is now ${current}`
    return { reason: 'RequestCompleted', message }
  }
  if (annotation === MOVE_ANNOTATION || isLost(model, member)) return undefined
  return ignored(
    `it only approves the replacement of a member whose data is lost, and that of ${name} does not ` +
      `count as lost; to give it a new volume now, run ${moveCommand(cluster, member.name)}`,
  )
}

export function noticeEvents({ cluster }: Model, after: RaftClusterStatus): PlannedEvent[] {
  return (after.notices ?? []).flatMap(({ reason, member, message }) => {
    if (reason === 'MovePending' || reason === 'RequestCompleted') return []
    if (cluster.status.notices?.some((old) => old.message === message)) return []
    const event = {
      type: 'Warning',
      reason,
      action: 'Observe',
      message,
      occasion: message,
    } as const
    return [{ ...event, ...defined({ member }) }]
  })
}
