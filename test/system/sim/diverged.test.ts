// Members compare their states: a byte that changes in the memory of one is found. A third of
// the random runs compare states too, where any difference that a member reports is a failure.

import { expect, test } from 'vitest'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { Scenario, type ScenarioOptions } from './scenario.ts'
import { joinAs } from './stories.ts'

const KEY = Buffer.from('precious')
const CALL = { timeoutMs: 3000 }

async function started(
  stateCheck = { intervalMs: 2000, checksAtStart: false },
  options: Partial<ScenarioOptions> = {},
): Promise<Scenario> {
  const settings = { stateCheck, tailBytesMax: () => 0 }
  const scenario = await Scenario.started({ seed: 1, settings, changesMemory: true, ...options })
  void scenario.leader.member!.put({ key: KEY, value: KEY }, CALL)
  await scenario.pass(500)
  return scenario
}

function changeByte(one: SimMember, position = 0): void {
  one.hasChangedMemory = true
  one.member!.stateMachine.store.get(KEY)!.value[position]! ^= 1
}

function isAlarmed({ leader }: Scenario): boolean {
  return leader.member!.status().alarms.includes('CORRUPT')
}

test.each([
  ['follower', true],
  ['leader', false],
])('a diverged %s stops permanently, and the others continue', async (role, isAlone) => {
  const scenario = await started(undefined, { clients: 2, isAlone })
  const victim = role === 'leader' ? scenario.leader : scenario.followers[0]!
  changeByte(victim)
  await scenario.until('it stops', () => victim.isLost, 3000)
  victim.disk.fs.losePower('none')
  victim.isLost = false
  victim.start()
  await scenario.until('it refuses to start', () => victim.isLost, 100)
  await scenario.pass(500)
  if (!isAlone) {
    const change = {
      type: 'replace',
      removed: victim.id,
      promoted: (await joinAs(scenario)).id,
    } as const
    void scenario.leader.member!.membership.change(change, CALL)
  }
  expect(await scenario.serves(scenario.leader, 3000)).toBe(true)
  expect(isAlarmed(scenario)).toBe(false)
})

test('three different states raise CORRUPT, and no member gives up its own', async () => {
  const scenario = await started()
  for (const [position, one] of scenario.followers.entries()) changeByte(one, position)
  await scenario.until('the alarm', () => isAlarmed(scenario), 6000)
  expect(scenario.followers).toHaveLength(2)
})

test('an absent member raises no alarm until the other two differ', async () => {
  const scenario = await started()
  const [absent, other] = scenario.followers as [SimMember, SimMember]
  absent.crash(undefined)
  await scenario.pass(30_000)
  expect(isAlarmed(scenario)).toBe(false)
  changeByte(other)
  await scenario.until('the alarm', () => isAlarmed(scenario), 40_000)
})

/** Makes a follower install the leader's snapshot, and returns before the next comparison. */
async function copyLeader(scenario: Scenario, copy: SimMember): Promise<void> {
  const key = Buffer.from('big')
  copy.crash(undefined)
  for (let i = 0; i < 8; i++) {
    void scenario.leader.member!.put({ key, value: Buffer.alloc(50_000) }, CALL)
    await scenario.pass(50)
  }
  copy.start()
  const isInstalled = () => copy.member?.stateMachine.store.get(key) !== undefined
  await scenario.until('the snapshot', isInstalled, 900)
}

test.each([false, true])(
  'a diverged leader and its copy do not outvote the last sound member (power loss: %s)',
  async (losesPower) => {
    const scenario = await started({ intervalMs: 3_600_000, checksAtStart: false })
    const [copy, sound] = scenario.followers as [SimMember, SimMember]
    changeByte(scenario.leader)
    await copyLeader(scenario, copy)
    if (losesPower) {
      copy.crash('none')
      copy.start()
    }
    await scenario.until('the alarm', () => isAlarmed(scenario), 10_000)
    expect(sound.state).toBe('running')
  },
)

test('a confirmed copy has a full vote after a restart', async () => {
  const scenario = await started()
  const [copy, victim] = scenario.followers as [SimMember, SimMember]
  await copyLeader(scenario, copy)
  await scenario.pass(15_000)
  copy.crash(undefined)
  changeByte(victim)
  copy.start()
  await scenario.until('it stops', () => victim.isLost, 15_000)
  expect(isAlarmed(scenario)).toBe(false)
})

test('without a schedule, states are compared when a member starts, after the pause that a member requested', async () => {
  const scenario = await started({ intervalMs: 0, checksAtStart: true })
  await scenario.pass(5000)
  const [restarted, victim] = scenario.followers as [SimMember, SimMember]
  const { stateCheck, term } = scenario.leader.member!
  const report = { term, number: 100, index: 1, hash: '', isCopy: false, restMs: 20_000 }
  stateCheck.onMessage(victim.id, { type: 'HashReport', ...report })
  changeByte(victim)
  restarted.crash(undefined)
  restarted.start()
  expect(await scenario.until('it stops', () => victim.isLost, 22_000)).toBeGreaterThan(20_000)
})
