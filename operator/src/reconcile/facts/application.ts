// Assesses the user's program in each pod. Its health is kept apart from its member's, because a
// member still votes while its program is not ready.

import type { MachineStatus } from '../../api/crd-types.gen.ts'
import type { MemberReport, Observed, PodFacts } from '../observed.ts'
import type { MemberView } from './members.ts'
import type { MemberProblem } from './member-problem.ts'
import { secondsSince } from './time.ts'

const MACHINES_MAX = 100
/** A start may take this long before that is reported as a problem. */
export const START_SECONDS = 60
/** A kubelet, too, forgets earlier crashes after a run of this length. */
const STABLE_SECONDS = 600

/** A program in a voter or in a client pod. */
export interface Instance {
  readonly name: string
  readonly pod?: Omit<PodFacts, 'ordinal'> | undefined
  readonly report?: Pick<MemberReport, 'version' | 'application'> | undefined
}

/** Returns undefined for a plain member, and for one that does not respond. */
export function applicationProblem(member: MemberView): MemberProblem | undefined {
  const notReady = member.report?.application?.notReady
  const failure = applicationFailure(member)
  if (failure !== undefined || notReady === undefined) return failure
  return { reason: 'ApplicationNotReady', message: `its program is not ready: ${notReady}` }
}

interface ApplicationFailure extends MemberProblem {
  /** A state machine has stopped with this error code. */
  readonly code?: string
}

/** Returns a fault that waiting does not fix. */
export function applicationFailure({ pod, report }: Instance): ApplicationFailure | undefined {
  const declared = pod?.applicationVersion
  if (declared === undefined || report === undefined) return undefined
  if (minorOf(report.version) !== minorOf(declared)) {
    const message =
      `its image embeds raftbase ${report.version}, but spec.version is ${declared}: build the ` +
      `image with raftbase ${minorOf(declared)}, or change spec.version with the image`
    return { reason: 'VersionMismatch', message }
  }
  const stopped = report.application?.machines.find(({ failure }) => failure !== undefined)
  if (stopped?.failure === undefined) return undefined
  const { code, message } = stopped.failure
  return {
    reason: 'MachineFailed',
    code,
    message: `its machine ${stopped.name} has stopped: ${message} (${code})`,
  }
}

/** A crash loop lasts until the program has clearly outlived its previous run. */
export function crashLoopOf(observed: Observed, { pod }: Instance): string | undefined {
  if (pod?.lastExit === undefined || pod.restarts < 2) return undefined
  const lastRun = (Date.parse(pod.lastExitAt ?? '') - Date.parse(pod.lastStartAt ?? '')) / 1000
  const isRecent = secondsSince(observed, pod.runningSince) < lastRun + START_SECONDS
  if (!isRecent || lastRun >= STABLE_SECONDS) return undefined
  return `its program keeps restarting, last after ${pod.lastExit}`
}

function minorOf(version: string): string {
  return version.split('.', 2).join('.')
}

/** Lists the machines that every one of `instances` has open. */
export function commonMachines(instances: readonly Instance[]): readonly MachineStatus[] {
  const lists = instances.map(({ report }) => report?.application?.machines ?? [])
  const names = new Set(lists[0]?.map(({ name }) => name))
  return [...names]
    .filter((name) => lists.every((list) => list.some((machine) => machine.name === name)))
    .toSorted()
    .slice(0, MACHINES_MAX)
    .map((name) => {
      const replicas = lists.flat().filter((machine) => machine.name === name)
      return {
        name,
        activeVersion: Math.max(...replicas.map(({ activeVersion }) => activeVersion)),
        knownVersion: Math.min(...replicas.map(({ knownVersion }) => knownVersion)),
      }
    })
}
