// Derives the status and events for the user's program.

import { defined } from '../../../../lib/defined.ts'
import type { ApplicationStatus } from '../../api/crd-types.gen.ts'
import { isSameJson } from '../../api/canonical.ts'
import type { FindingOf } from '../../api/conditions.ts'
import type { PlannedEvent } from '../actions.ts'
import {
  applicationFailure,
  applicationProblem,
  commonMachines,
  crashLoopOf,
  START_SECONDS,
} from '../facts/application.ts'
import { runningClients } from '../facts/clients.ts'
import { describeMembers, type MemberView } from '../facts/members.ts'
import { describeRelease, isUpdated } from '../operations/release.ts'
import { divergenceOf } from '../operations/trial.ts'
import type { Model } from '../steps/model.ts'
import { clientsHealth, clientsStatus } from './clients.ts'
import { secondsSince } from '../facts/time.ts'

export function applicationStatus(model: Model): ApplicationStatus | undefined {
  const { versions, members } = model
  const clients = clientsStatus(model)
  if (versions.releases === undefined) return clients && { clients }
  const { proven, failed } = versions.releases
  const machines = commonMachines(
    [...members, ...runningClients(model.clients)].filter(
      ({ report }) => (report?.application?.machines.length ?? 0) > 0,
    ),
  )
  if (proven === undefined && machines.length === 0 && clients === undefined) return undefined
  return defined({
    proven,
    failed,
    divergence: divergenceOf(model),
    clients,
    machines: machines.length === 0 ? undefined : machines,
  })
}

/** Returns the voters that serve while their program does not, each with the program's reason. */
export function unreadyPrograms({ members }: Model): readonly MemberView[] {
  return members.flatMap((member) => {
    const problem = member.healthy && member.isVoter ? applicationProblem(member) : undefined
    return problem === undefined ? [] : [{ ...member, ...problem }]
  })
}

export function applicationHealth(model: Model): FindingOf<'MembersHealthy'> | undefined {
  const looping = model.members.flatMap((member) => {
    const message = crashLoopOf(model.observed, member)
    const isReady = member.healthy && applicationProblem(member) === undefined
    return message !== undefined && isReady ? [{ ...member, reason: 'CrashLoop', message }] : []
  })
  const unready = [...unreadyPrograms(model), ...looping]
  const isPlanned = unready.every((member) => isStarting(model, member))
  const ofClients = isPlanned ? clientsHealth(model) : undefined
  if (unready.length === 0 || ofClients !== undefined) return ofClients
  return {
    type: 'MembersHealthy',
    status: 'False',
    reason: isPlanned ? 'ApplicationStarting' : 'ApplicationFailing',
    message: describeMembers(unready),
    failingPod: isPlanned ? undefined : unready[0]?.name,
  }
}

function isStarting({ cluster, observed }: Model, member: MemberView): boolean {
  if (applicationFailure(member) !== undefined || member.pod?.lastExit !== undefined) return false
  const before = cluster.status.members?.find(({ name }) => name === member.name)
  if (before?.healthy !== true) return true
  return secondsSince(observed, before.lastTransitionTime) < START_SECONDS
}

export function rolledBackText({ versions }: Model): string | undefined {
  const { failed, proven } = versions.releases ?? {}
  if (failed === undefined || proven === undefined) return undefined
  return `image ${failed.image} was rolled back to ${describeRelease(proven)} (${failed.message})`
}

/** Names the target of a rollback while one is still possible. */
export function rollbackText(model: Model): string | undefined {
  const { versions, cluster, members, clients } = model
  const { releases, rollback } = versions
  if (releases === undefined) {
    const isOpen = rollback !== undefined && rollback !== cluster.spec.version
    return isOpen ? `spec.version may go back to ${rollback}` : undefined
  }
  const { proven, wanted } = releases
  if (proven === undefined || isSameJson(proven, wanted)) return undefined
  const version = rollback === undefined ? '' : ` with spec.version ${rollback}`
  const known = [undefined, wanted.application?.image, proven.application?.image]
  const outdated = members.filter((member) => !isUpdated(model, member))
  const running = [...outdated, ...(clients?.outdated ?? [])]
    .map(({ pod, report }) => report && pod?.applicationImage)
    .find((image) => !known.includes(image))
  const nearer = running === undefined ? '' : `image ${running}, which other pods run, or to `
  return `spec.application may go back to ${nearer}${describeRelease(proven)}${version}`
}

export function releaseEvents(model: Model): readonly PlannedEvent[] {
  const before = model.cluster.status.application
  const rolledBack = rolledBackText(model)
  if (rolledBack !== undefined && before?.failed === undefined) {
    return [{ type: 'Warning', reason: 'RolledBack', action: 'Rollout', message: rolledBack }]
  }
  const proven = model.versions.releases?.proven
  if (proven === undefined || isSameJson(proven, before?.proven ?? proven)) return []
  const message = `${describeRelease(proven)} has stayed healthy, and its new rules are activated`
  return [{ type: 'Normal', reason: 'UpgradeFinalized', action: 'Finalize', message }]
}
