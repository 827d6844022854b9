// Members inside the process of the test, each with a directory and ports of its own.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, onTestFinished } from 'vitest'
import {
  type EmbeddedMember,
  type MemberOptions,
  startMember,
} from '../../../../../member/src/sdk/index.ts'
import { useBundledThreads } from '../../../../support/bundled-threads.ts'
import { freePorts } from '../../../../support/free-ports.ts'

export type Started = readonly [EmbeddedMember, ...EmbeddedMember[]]

const DIRECTORY_PREFIX = join(tmpdir(), 'raftbase-embedded-')

useBundledThreads()

/** Returns the settings for the members of one cluster. */
export async function settingsOf(count: number): Promise<readonly MemberOptions[]> {
  const directory = await mkdtemp(DIRECTORY_PREFIX)
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return settingsIn(directory, count)
}

async function settingsIn(directory: string, count: number): Promise<readonly MemberOptions[]> {
  const ports = await freePorts(3 * count)
  const members = Array.from({ length: count }, (_, i) => {
    const [peer, client, api] = ports.slice(3 * i)
    return { name: `n${i + 1}`, peer: `http://127.0.0.1:${peer}`, client, api }
  })
  const initialCluster = Object.fromEntries(members.map(({ name, peer }) => [name, peer]))
  return members.map(({ name, peer, client, api }) => ({
    name,
    dataDir: join(directory, name),
    peerUrl: peer,
    clientUrl: `http://127.0.0.1:${client}`,
    apiAddr: `127.0.0.1:${api}`,
    initialCluster,
  }))
}

export async function startEmbedded(count: number, more: MemberOptions = {}): Promise<Started> {
  const settings = await settingsOf(count)
  const members = await Promise.all(settings.map((one) => startMember({ ...one, ...more })))
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.close()))
  })
  return members as unknown as Started
}

export interface SharedMember {
  readonly member: EmbeddedMember
  readonly clientUrl: string
}

/**
 * Starts one member for all tests of a file that neither configure nor stop it, because a start
 * costs more than most tests. The returned function deletes all keys and returns the member.
 */
export function sharedMember(): () => Promise<SharedMember> {
  let directory: string | undefined
  let shared: SharedMember | undefined
  beforeAll(async () => {
    directory = await mkdtemp(DIRECTORY_PREFIX)
    const [settings] = await settingsIn(directory, 1)
    shared = { member: await startMember(settings), clientUrl: String(settings!.clientUrl) }
  })
  afterAll(async () => {
    await shared?.member.close()
    if (directory !== undefined) await rm(directory, { recursive: true, force: true })
  })
  return async () => {
    const { kv } = shared!.member
    const firstBytes = await Array.fromAsync(kv.list(), ({ keyBytes }) => keyBytes[0]!)
    for (const byte of new Set(firstBytes)) await kv.delete({ prefix: Uint8Array.of(byte) })
    return shared!
  }
}
