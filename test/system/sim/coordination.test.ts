// etcd's Lock and Election services under simulated faults, while clients also query their leases.
// A lock has at most one holder, an election has at most one leader, and a lease is reported to
// exist exactly while it does.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { CODES, type Status } from '../../../member/src/net/grpc/status.ts'
import * as election from '../../../member/src/wire/election.gen.ts'
import * as leases from '../../../member/src/wire/lease.gen.ts'
import * as locks from '../../../member/src/wire/lock.gen.ts'
import type { ProgramChannel } from '../../../member/src/simulator/program-channel.ts'
import { Programs } from '../../../member/src/simulator/programs.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'

const CLIENTS = 4
/**
 * This is longer than a client waits and holds a lock, so that its lease cannot expire meanwhile.
 */
const TTL_SECONDS = 60
const PATIENCE_MS = 5000
const HELD_MS_MAX = 1000
const [LOCK, ELECTION] = [Buffer.from('lock'), Buffer.from('election')]

/** After these codes a client may retry elsewhere. Any other error fails the test. */
const PASSING: ReadonlySet<number> = new Set([CODES.unavailable, CODES.resourceExhausted])

class Client {
  readonly #programs: Programs
  readonly #channel: ProgramChannel

  constructor(programs: Programs, number: number) {
    this.#programs = programs
    this.#channel = programs.channelOf(number)
  }

  /** Resolves with the response, or undefined if none arrived in time. */
  ask(path: string, request: Uint8Array): Promise<Uint8Array | undefined> {
    const { world } = this.#programs.cluster
    return new Promise((resolve) => {
      let answer: Uint8Array | undefined
      const giveUp = world.schedule({
        delayMs: PATIENCE_MS,
        run: () => {
          call.cancel()
          resolve(undefined)
        },
      })
      const ended = (status: Status): void => {
        giveUp.cancel()
        if (status.code !== CODES.ok && !PASSING.has(status.code)) {
          world.fail(new Error(`${path}: ${status.code} ${status.message}`))
        }
        resolve(status.code === CODES.ok ? answer : undefined)
      }
      const message = (bytes: Uint8Array): void => {
        answer = bytes
      }
      const call = this.#channel.listen(path, request, { message, ended })
    })
  }

  async grant(ID: bigint): Promise<boolean> {
    const request = leases.encodeLeaseGrantRequest({ ID, TTL: BigInt(TTL_SECONDS) })
    return (await this.ask('/etcdserverpb.Lease/LeaseGrant', request)) !== undefined
  }

  async revoke(ID: bigint): Promise<boolean> {
    const request = leases.encodeLeaseRevokeRequest({ ID })
    return (await this.ask('/etcdserverpb.Lease/LeaseRevoke', request)) !== undefined
  }

  /** Resolves with the lease's granted TTL, or 0 if the lease does not exist. */
  async grantedSeconds(ID: bigint): Promise<number | undefined> {
    const request = leases.encodeLeaseTimeToLiveRequest({ ID, keys: true })
    const answer = await this.ask('/etcdserverpb.Lease/LeaseTimeToLive', request)
    if (answer === undefined) return undefined
    const { TTL, grantedTTL } = leases.decodeLeaseTimeToLiveResponse(answer)
    return TTL === -1n ? 0 : Number(grantedTTL)
  }

  async listed(): Promise<string | undefined> {
    const answer = await this.ask('/etcdserverpb.Lease/LeaseLeases', new Uint8Array(0))
    if (answer === undefined) return undefined
    return String(
      leases
        .decodeLeaseLeasesResponse(answer)
        .leases.map(({ ID }) => String(ID))
        .toSorted(),
    )
  }
}

/** Runs `act`, and checks that no other client is in `those` when it starts. */
async function alone(those: Set<bigint>, lease: bigint, act: () => Promise<void>): Promise<void> {
  expect([...those]).toEqual([])
  those.add(lease)
  await act()
  those.delete(lease)
}

interface Tally {
  held: number
  led: number
  asked: number
}

test.each(seeds(IS_NIGHTLY ? 4 : 1))(
  'a lock has one holder, an election has one leader, and leases are reported accurately, seed %i',
  async (seed) => {
    const programs = new Programs(seed, { leases: true })
    const { world, members } = programs.cluster
    const prng = new SeededPrng(seed)
    const tally: Tally = { held: 0, led: 0, asked: 0 }
    const [holders, leaders] = [new Set<bigint>(), new Set<bigint>()]
    let leaseCount = 0n

    const lock = async (client: Client, lease: bigint): Promise<void> => {
      const request = locks.encodeLockRequest({ name: LOCK, lease })
      const answer = await client.ask('/v3lockpb.Lock/Lock', request)
      if (answer === undefined) return
      tally.held++
      await alone(holders, lease, () => world.sleep(prng.next(HELD_MS_MAX)))
      const { key } = locks.decodeLockResponse(answer)
      await client.ask('/v3lockpb.Lock/Unlock', locks.encodeUnlockRequest({ key }))
    }
    const lead = async (client: Client, lease: bigint): Promise<void> => {
      const request = election.encodeCampaignRequest({ name: ELECTION, lease, value: ELECTION })
      const answer = await client.ask('/v3electionpb.Election/Campaign', request)
      if (answer === undefined) return
      tally.led++
      const { leader } = election.decodeCampaignResponse(answer)
      await alone(leaders, lease, async () => {
        const value = String(lease)
        const proclaimed = await client.ask(
          '/v3electionpb.Election/Proclaim',
          election.encodeProclaimRequest({ leader, value: Buffer.from(value) }),
        )
        const asked = election.encodeLeaderRequest({ name: ELECTION })
        const told = await client.ask('/v3electionpb.Election/Leader', asked)
        if (told === undefined) return
        const { kv } = election.decodeLeaderResponse(told)
        expect(kv!.lease).toBe(lease)
        // A proclamation without a response may or may not have taken effect.
        const values = proclaimed === undefined ? [String(ELECTION), value] : [value]
        expect(values).toContain(String(Buffer.from(kv!.value)))
      })
      await client.ask('/v3electionpb.Election/Resign', election.encodeResignRequest({ leader }))
    }
    const program = async (number: number): Promise<void> => {
      const client = new Client(programs, number)
      while (!programs.isOver) {
        await world.sleep(1 + prng.next(300))
        const lease = ++leaseCount
        if (!(await client.grant(lease))) continue
        await (prng.next(2) === 0 ? lock : lead)(client, lease)
        const there = await client.grantedSeconds(lease)
        expect([undefined, TTL_SECONDS]).toContain(there)
        if (!(await client.revoke(lease))) continue
        const gone = await client.grantedSeconds(lease)
        expect([undefined, 0]).toContain(gone)
        if (there !== undefined && gone !== undefined) tally.asked++
      }
    }
    await programs.run(Array.from({ length: CLIENTS }, (_, i) => () => program(i)))
    expect(Math.min(tally.held, tally.led, tally.asked)).toBeGreaterThan(0)

    const allAgree = async (): Promise<void> => {
      for (;;) {
        const clients = members.map((_, i) => new Client(programs, i))
        const lists = await Promise.all(clients.map((client) => client.listed()))
        if (lists[0] !== undefined && new Set(lists).size === 1) return
        await world.sleep(100)
      }
    }
    await programs.settle(allAgree(), 'members list different leases in the end')
  },
)
