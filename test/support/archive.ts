// The commands of `raftbase archive` as real processes, on a directory or a test's own S3 server.
// Archivers and restored clusters end with the test that started them.

import { globSync } from 'node:fs'
import { expect, onTestFinished } from 'vitest'
import type { ArchiveReport, ArchiveSpan } from '../../lib/contracts/archive-report.ts'
import type { BackupFailureCode } from '../../lib/contracts/backup-result.ts'
import { BUNDLED_MEMBER } from './bundled-member.ts'
import { type CommandResult, runCommand } from './command.ts'
import { DEADLINE_MS, eventually } from './eventually.ts'
import { pollJson, pollReady } from './poll.ts'
import { freePorts, type MemberProcess, ProcessCluster } from './process-cluster.ts'
import { S3_KEYS } from './s3-server.ts'
import { TestProcess } from './test-process.ts'

type Strings = Readonly<Record<string, string>>

const CREDENTIALS = {
  AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
  AWS_SESSION_TOKEN: '',
}

interface TimelineStatus {
  readonly timeline: string
  readonly windows: readonly ArchiveSpan[]
  readonly gaps: readonly (ArchiveSpan & { readonly cause: string })[]
  readonly baseCount: number
}

export class TestArchive {
  readonly location: string
  /** The version that runs the commands and archivers that start from now on. */
  program = BUNDLED_MEMBER
  readonly #flags: readonly string[]

  /** `flags` are passed to every command. */
  constructor(location: string, flags: readonly string[] = []) {
    this.location = location
    this.#flags = flags
  }

  command(name: string, flags: readonly string[] = [], env: Strings = {}): Promise<CommandResult> {
    const args = [this.program, 'archive', name, this.location, ...this.#flags, ...flags]
    const options = { timeoutMs: 2 * DEADLINE_MS, env: { ...CREDENTIALS, ...env } }
    return runCommand(process.execPath, args, options)
  }

  async timelines(name: 'status' | 'verify'): Promise<readonly TimelineStatus[]> {
    const { code, stdout } = await this.command(name, ['--output=json'])
    if (code !== 0) throw new Error(`archive ${name} ended with ${code}: ${stdout}`)
    return (JSON.parse(stdout) as { timelines: TimelineStatus[] }).timelines
  }

  /** Lists the paths in a directory, each timeline in the order of its log. */
  files(): string[] {
    return globSync(`${this.location}/*/*.{base,log,merged,gap}`).toSorted()
  }

  async follow(cluster: ProcessCluster, flags: readonly string[] = []): Promise<ArchiverProcess> {
    const [port] = await freePorts(1)
    const args = [this.location, endpointsOf(cluster), ...this.#flags, ...flags]
    const archiver = new ArchiverProcess(`127.0.0.1:${port}`, args, this.program)
    onTestFinished(async () => {
      await archiver.kill()
    })
    return archiver
  }

  /** Restores each member of a new cluster, and starts them. */
  async restore(count: number, flags: readonly string[]): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.create(count)
    onTestFinished(() => cluster.destroy())
    const restoreOne = async ({ name, dataDir, peerPort }: MemberProcess): Promise<void> => {
      const { code, stderr } = await this.command('restore', [
        `--name=${name}`,
        `--data-dir=${dataDir}`,
        `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
        `--initial-cluster=${cluster.initialCluster}`,
        `--initial-cluster-token=${cluster.token}`,
        '--exact-revision',
        ...flags,
      ])
      expect(code, `archive restore ${flags.join(' ')}: ${stderr}`).toBe(0)
    }
    await Promise.all(cluster.members.map(restoreOne))
    cluster.startAll()
    for (const { api } of cluster.members) {
      await eventually('a restored member', () => pollReady(api), {
        explain: () => cluster.outputs(),
      })
    }
    return cluster
  }
}

export class ArchiverProcess {
  readonly address: string
  /** The combined output of all the processes started so far. */
  output = ''
  readonly #args: readonly string[]
  #process: TestProcess

  constructor(address: string, args: readonly string[], program = BUNDLED_MEMBER) {
    this.address = address
    this.#args = [program, 'archive', ...args, `--status-addr=${address}`]
    this.#process = this.#spawn()
  }

  get pid(): number {
    return this.#process.child.pid!
  }

  /** Resolves with the exit code. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    await this.#process.stop(signal)
    return this.#process.child.exitCode
  }

  async killAndRestart(): Promise<void> {
    await this.kill()
    if (this.#process.child.signalCode !== 'SIGKILL')
      throw new Error(`the archiver died\n${this.output}`)
    this.#process = this.#spawn()
  }

  /** Resolves once the newest window reaches the revision. */
  reaches(revision: number): Promise<ArchiveReport> {
    const isReached = ({ window }: ArchiveReport) => (window?.to.revision ?? -1) >= revision
    return this.reports(`revision ${revision}`, isReached)
  }

  failsWith(code: BackupFailureCode): Promise<ArchiveReport> {
    return this.reports(code, ({ failures }) => failures.some((one) => one.code === code))
  }

  reports(what: string, isWanted: (report: ArchiveReport) => boolean): Promise<ArchiveReport> {
    let report: ArchiveReport | undefined
    const explain = () => `${JSON.stringify(report)}\n${this.output.slice(-4000)}`
    const probe = async () => {
      if (this.#process.child.exitCode !== null)
        throw new Error(`the archiver has ended\n${explain()}`)
      report = await pollJson<ArchiveReport>(`http://${this.address}/status`)
      return report !== undefined && isWanted(report) && report
    }
    return eventually(`an archiver that reports ${what}`, probe, { everyMs: 40, explain })
  }

  #spawn(): TestProcess {
    const onOutput = (text: string) => (this.output += text)
    return new TestProcess(process.execPath, this.#args, { env: CREDENTIALS, onOutput })
  }
}

export function endpointsOf({ members }: ProcessCluster): string {
  return `--endpoints=${members.map(({ api }) => api).join(',')}`
}

/** Calls etcd's JSON gateway, and retries while the cluster has no leader. */
export function callGateway<Answer>(
  { clientPort }: MemberProcess,
  path: string,
  { body = {}, headers = {} }: { readonly body?: object; readonly headers?: Strings },
): Promise<Answer> {
  return eventually(`an answer to ${path}`, async () => {
    const request = { method: 'POST', headers, body: JSON.stringify(body) }
    const response = await fetch(`http://127.0.0.1:${clientPort}/v3/${path}`, request)
    const text = await response.text()
    if (response.status === 503) return undefined
    if (!response.ok) throw new Error(`${path}: ${text}`)
    return JSON.parse(text) as Answer
  })
}

/** Reads the cluster's revision, linearizably. */
export async function revisionOf(member: MemberProcess): Promise<number> {
  const body = { key: btoa('any') }
  const answer = await callGateway<{ header: { revision: string } }>(member, 'kv/range', { body })
  return Number(answer.header.revision)
}

/** Calls HashKV, by default at the cluster's current revision. */
export async function hashOf(
  member: MemberProcess,
  wanted?: number,
): Promise<{ readonly revision: number; readonly hash: number }> {
  // The read also brings a follower up to the wanted revision.
  const present = await revisionOf(member)
  const body = { revision: wanted ?? present }
  const { hash } = await callGateway<{ hash: number }>(member, 'maintenance/hashkv', { body })
  expect(hash).toBeTypeOf('number')
  return { ...body, hash }
}
