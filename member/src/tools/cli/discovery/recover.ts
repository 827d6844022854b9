// `raftbase recover` makes the newest survivor of a lost majority the first voter of a new cluster.
// The other instances notice that, and follow by themselves.

import { DOCS_URL } from '../../../../../lib/addresses.ts'
import { systemClock } from '../../../../../lib/clock.ts'
import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { printOut } from '../../../../../lib/process/terminal.ts'
import {
  type Contact,
  hasLeader,
  hasMajority,
  inCluster,
  isServing,
  type Report,
  reportsOf,
  runningVoters,
  survivorsOf,
  votersOf,
} from '../../../server/discovery/report.ts'
import type { ClientTls } from '../../../client/rest-client/credentials.ts'
import { CommandError, type Printed, runClientCommand } from '../client/command.ts'
import type { Command } from '../command.ts'
import { renderTable } from '../output/table.ts'
import { type Instances, openNetwork } from './instances.ts'

/** The survivor reads all of its data again. */
const TIMEOUT_MS_DEFAULT = 300_000
const UNCHANGED = 'Nothing was changed. To recover, run this command again with --yes.\n'

/** Returns the exit code. */
export function runRecover(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    worksWithoutMembers: true,
    read: (flags) => {
      const reason = `is missing: run this command in an instance, or give -discover. For a cluster without discovery, see ${DOCS_URL}/restore.md`
      if (!flags.isGiven('discover')) flags.refuse({ field: 'RAFTBASE_DISCOVER', reason })
      return { isConfirmed: flags.isGiven('yes'), hasTimeout: flags.isGiven('timeout') }
    },
    run: async (client, { isConfirmed, hasTimeout }, { instances, ...access }) => {
      const waiting = instances!.contacts.find(
        (one) => one.report?.archiveWait?.reason === 'unconfirmed',
      )
      if (waiting !== undefined) return confirmRestore(waiting, { ...access, isConfirmed })
      const { newest, text, ...plan } = planRecovery(instances!)
      if (access.output === 'table') printOut(text)
      if (!isConfirmed) {
        return { json: { recovered: false, ...plan }, text: UNCHANGED }
      }
      const cluster = await recover(newest, {
        address: plan.survivors[0]!.address,
        tls: access.tls,
        timeoutMs: hasTimeout ? access.timeoutMs : TIMEOUT_MS_DEFAULT,
        pause: () => client.pause(),
      })
      const done = `The new cluster ${cluster} serves. The other instances join it by themselves.\n`
      return { json: { recovered: true, ...plan, newCluster: cluster }, text: done }
    },
  })
}

/** No instance has data, and RAFTBASE_CREATE=never keeps them from restoring a silent archive. */
async function confirmRestore(
  { address, report }: Contact,
  { tls, isConfirmed }: { readonly tls: ClientTls; readonly isConfirmed: boolean },
): Promise<Printed> {
  const { message: detail } = report!.archiveWait!
  const json = { recovered: isConfirmed, fromArchive: true, detail }
  const plan = `${report!.program} reports: ${detail}.

A recovery creates a new cluster from the archive. Writes that did not reach it are lost.
If the old cluster still runs behind a network fault, stop it first, or there will be two clusters.

`
  if (!isConfirmed) return { json, text: plan + UNCHANGED }
  const network = openNetwork(tls)
  await network.confirmRestore(address).finally(() => network.close())
  return {
    json,
    text: `${plan}The restore begins. "raftbase status" shows when the cluster serves.\n`,
  }
}

/** Throws unless a recovery is needed, and the position of every reachable survivor is known. */
export function planRecovery({ contacts, cluster, problems }: Instances) {
  const ours = inCluster(reportsOf(contacts), cluster).filter(({ isHeldBack }) => !isHeldBack)
  const count = `${runningVoters(ours).length} of its ${votersOf(ours).length} voters`
  if (hasLeader(ours)) throw unsafe('the cluster has a leader, and needs no recovery')
  if (hasMajority(ours)) {
    throw unsafe(
      `the cluster needs no recovery, because ${count} run: if they elect no leader, check that they reach each other on all four ports, and that their disks work`,
    )
  }
  const reading = ours.find(({ memberId, member }) => memberId && !member)
  if (reading !== undefined) {
    throw unsafe(
      `${reading.program} may have the newest data, and has not finished reading it: wait, or stop that instance if its warnings say that its member fails`,
    )
  }
  const untrusted = contacts.find(({ failure }) => failure?.kind === 'untrusted')
  if (untrusted !== undefined) {
    throw unsafe(
      `the instance at ${untrusted.address} has another secret or CA, and may be a voter: give all instances the same RAFTBASE_SECRET, or stop that one`,
    )
  }
  const [newest] = survivorsOf(ours)
  if (newest === undefined) {
    throw new CommandError(`there is nothing to recover from: ${problems[0]}`, 'NOT_READY')
  }
  const survivors = survivorsOf(ours).map(({ id, program: name, member }) => {
    const { address } = contacts.find(({ report }) => report?.id === id)!
    const { term, index, revision } = member!.position
    return { name, address, role: member!.role, term, index, revision }
  })
  const cells = survivors.map((row) => Object.values(row).map(String))
  const notAnswering = contacts.flatMap(({ report, address }) => (report ? [] : address))
  const text = `The cluster ${cluster} has no majority: ${count} can be reached.
${notAnswering.map((address) => `No instance answers at ${address}.\n`).join('')}
${renderTable(['SURVIVOR', 'ADDRESS', 'ROLE', 'TERM', 'LOG INDEX', 'REVISION'], cells)}
A recovery creates a new cluster from the data of ${newest.program}, which has the newest log.
Writes that reached only the missing voters are lost, even if they were acknowledged.
If those voters can return with their data, start them instead, which loses nothing.
If they still run behind a network fault, stop them first, or there will be two clusters.

`
  return { newest, text, cluster, survivors, notAnswering }
}

function unsafe(message: string): CommandError {
  return new CommandError(message, 'MEMBERSHIP_UNSAFE')
}

interface Order {
  readonly address: string
  readonly tls: ClientTls
  readonly timeoutMs: number
  readonly pause: () => Promise<void>
}

/** Resolves with the new cluster's ID once it serves. */
async function recover(newest: Report, { address, tls, timeoutMs, pause }: Order): Promise<string> {
  const deadlineMs = systemClock.monotonicMs() + timeoutMs
  const remedy = `check "raftbase status" and the warnings of ${newest.program} before you try again`
  const network = openNetwork(tls)
  try {
    const cluster = await network.recover(address, newest, timeoutMs).catch((error: unknown) => {
      if (error instanceof RaftbaseError && !hasCode(error, 'TIMEOUT')) throw error
      const message = `the recovery may have begun, but was not confirmed (${reasonOf(error)}): ${remedy}`
      throw new CommandError(message, 'OUTCOME_UNKNOWN')
    })
    do {
      const answer = await network.ask(address, undefined)
      if ('cluster' in answer && answer.cluster === cluster && isServing(answer)) return cluster
      await pause()
    } while (systemClock.monotonicMs() < deadlineMs)
    throw new CommandError(`the new cluster ${cluster} does not serve yet: ${remedy}`, 'TIMEOUT')
  } finally {
    network.close()
  }
}
