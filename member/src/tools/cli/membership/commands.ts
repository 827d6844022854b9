// The entries of `raftbase member …`, `raftbase leader …` and `raftbase finalize` in the table of commands.

import { CLIENT_SETTINGS } from '../client/settings.ts'
import type { Command, CommandSetting } from '../command.ts'

const EXIT_CODES = '0 done, 1 refused or failed, 2 malformed command line'

const EXPECTED_EPOCH: CommandSetting = {
  name: 'expected-epoch',
  aliases: [],
  help: 'expected membership epoch, as shown by "member list"; the change is rejected if the epoch differs',
  fallback: 'the epoch at which the command looked up the members',
  accepted: 'a count',
}

const PEER_URLS: CommandSetting = {
  name: 'peer-urls',
  aliases: ['peer-url'],
  help: 'URLs at which the other members reach this member',
  fallback: 'none (required)',
  accepted: 'http://HOST:PORT or https://HOST:PORT, several separated by commas',
}

const WAIT: CommandSetting = {
  name: 'wait',
  aliases: [],
  isSwitch: true,
  help: 'wait up to -timeout for the learner to catch up',
  fallback: undefined,
  accepted: 'no value',
}

const CHANGE = [EXPECTED_EPOCH, ...CLIENT_SETTINGS] as const

const MEMBERS = `MEMBER is an id or a name. During a replacement, a voter and a learner can share a name; the
command then picks the one that it applies to.`

const load = () => import('./membership.ts')

export const MEMBER_COMMANDS: readonly Command[] = [
  {
    name: 'member list',
    summary: 'list the members, their roles and the membership epoch',
    arguments: [],
    settings: CLIENT_SETTINGS,
    example: 'raftbase member list --endpoints http://127.0.0.1:8080,http://127.0.0.1:8081',
    about: `The list comes from the leader or, if no leader is reachable, from the first endpoint that
responds. The epoch increases with each membership change. Use "raftbase status" to see the members' health.`,
    exitCodes: '0 shown, 1 no endpoint answered, 2 malformed command line',
    run: async (command, argv) => (await load()).runList(command, argv),
  },
  {
    name: 'member add',
    summary: 'add a member as a learner (a non-voting member)',
    arguments: [{ name: 'NAME' }],
    settings: [
      PEER_URLS,
      {
        name: 'incarnation',
        aliases: [],
        help: 'incarnation of this member name: increase it by one each time the member loses its disk',
        fallback: '1',
        accepted: '1 to 1000000',
      },
      ...CHANGE,
    ],
    example: 'raftbase member add n4 --peer-urls http://10.0.0.4:2380',
    about: `The command prints how to start the new member. Once the member has caught up with the leader,
make it a voter with "raftbase member promote". If a member has lost its disk, add it again under its old
name with a higher --incarnation, then run "raftbase member replace".`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await load()).runAdd(command, argv),
  },
  {
    name: 'member promote',
    summary: 'promote one or more learners to voters',
    arguments: [{ name: 'MEMBER', isRepeated: true }],
    settings: [WAIT, ...CHANGE],
    example: 'raftbase member promote n2 n3 --wait --timeout 5m',
    about: `The promotion is rejected until each learner is within 1,000 log entries of the leader.
Promoting two learners at once grows a cluster from one voter to three without passing through two.

${MEMBERS}`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await load()).runPromote(command, argv),
  },
  {
    name: 'member remove',
    summary: 'remove a member; its id is never used again',
    arguments: [{ name: 'MEMBER' }],
    settings: CHANGE,
    example: 'raftbase member remove n4',
    about: `The removal is rejected unless a majority of the remaining voters is reachable. The removed
member exits or stays up without participating (parked), and its data can be deleted.

${MEMBERS}`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await load()).runRemove(command, argv),
  },
  {
    name: 'member update',
    summary: 'change the peer URLs of a member',
    arguments: [{ name: 'MEMBER' }],
    settings: [PEER_URLS, ...CHANGE],
    example: 'raftbase member update n3 --peer-urls http://10.0.1.3:2380',
    about: `The other members connect to the new URLs immediately. Start the member with a matching
-advertise-peer-url, because it publishes that value again at every start.

${MEMBERS}`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await load()).runUpdate(command, argv),
  },
  {
    name: 'member replace',
    summary: 'replace a voter with a learner in one joint change',
    arguments: [{ name: 'MEMBER' }, { name: 'LEARNER', isOptional: true }],
    settings: [WAIT, ...CHANGE],
    example: 'raftbase member replace n3 --wait',
    about: `Use this command to replace a failed member without reducing the number of voters. LEARNER
defaults to the learner with the same name. The replacement is rejected until the learner has caught up.

${MEMBERS}`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await load()).runReplace(command, argv),
  },
]

export const LEADER_COMMANDS: readonly Command[] = [
  {
    name: 'leader transfer',
    summary: 'transfer leadership to another voter',
    arguments: [{ name: 'MEMBER', isOptional: true }],
    settings: CHANGE,
    example: 'raftbase leader transfer n2',
    about: `MEMBER is an id or a name, and defaults to the most up-to-date voter. The command returns when
the new leader is confirmed. Requests in flight wait for the new leader.`,
    exitCodes: EXIT_CODES,
    run: async (command, argv) => (await import('./leader.ts')).runTransfer(command, argv),
  },
]

export const FINALIZE_COMMAND: Command = {
  name: 'finalize',
  summary: 'finish a rolling upgrade and close the rollback window',
  arguments: [],
  settings: CHANGE,
  example: 'raftbase finalize',
  about: `The command raises the cluster's feature level to the highest that all members support. Until
then, you can roll back by starting the previous version on the same data; afterwards, you cannot. The
command fails and names the members if any are too old or have not reported their version. "raftbase status
-o json" shows each member's version.`,
  exitCodes: EXIT_CODES,
  run: async (command, argv) => (await import('./finalize.ts')).runFinalize(command, argv),
}
