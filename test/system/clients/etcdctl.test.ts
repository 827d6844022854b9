// Runs each etcdctl session against both our members and etcd. The output and exit codes must be
// identical.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { EtcdCluster } from '../etcd-api/support/etcd-cluster.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { hasPrograms } from '../../support/tools.ts'
import { Anonymizer, Session } from './support/etcdctl.ts'

const CAN_RUN = hasPrograms('conversations with etcdctl', 'etcd', 'etcdctl')

/** A long election timeout keeps a busy machine from causing an election. */
const CALM = ['--election-timeout=2000']

/** A command, optionally with its standard input. */
type Step = string | readonly [command: string, input: string]

class Terminal {
  readonly #endpoints: readonly string[]
  readonly #anonymizer = new Anonymizer()
  readonly transcript: string[] = []
  #count = 0

  constructor(endpoints: readonly string[]) {
    this.#endpoints = endpoints
  }

  /** Words in quotes keep their spaces. Each command goes to the next member. */
  open(command: string): Session {
    const words = [...command.matchAll(/'([^']*)'|(\S+)/g)].map(
      ([, quoted, word]) => quoted ?? word!,
    )
    return new Session(this.#endpoints[this.#count++ % this.#endpoints.length]!, words)
  }

  /** Runs a command, and returns its output. */
  async run(step: Step): Promise<string> {
    const [command, input] = typeof step === 'string' ? [step, ''] : step
    const session = this.open(command)
    session.say(input)
    return this.note(command, session)
  }

  async note(command: string, session: Session): Promise<string> {
    const { out, complaints, code } = await session.ended()
    const text = this.#anonymizer.apply(`$ etcdctl ${command}\n${out}${complaints}[${code}]`)
    this.transcript.push(text)
    return out
  }
}

const clusters: { readonly ours?: ProcessCluster; readonly etcds?: EtcdCluster } = {}
const endpointsOf = (members: readonly { readonly clientPort: number }[]): string[] =>
  members.map(({ clientPort }) => `127.0.0.1:${clientPort}`)

beforeAll(async () => {
  if (!CAN_RUN) return
  const flags = [...CALM, '--bcrypt-cost=4']
  const [ours, etcds] = [await ProcessCluster.create(3, flags), await EtcdCluster.create(3, flags)]
  Object.assign(clusters, { ours, etcds })
  for (const cluster of [ours, etcds]) {
    cluster.startAll()
    await cluster.agreedLeader()
  }
})
afterAll(() => Promise.all([clusters.ours?.destroy(), clusters.etcds?.destroy()]))

/** Runs the same session against both clusters, and compares the transcripts. */
async function expectSame(talk: (terminal: Terminal) => Promise<void>): Promise<void> {
  const terminals = [clusters.ours!, clusters.etcds!].map(
    ({ members }) => new Terminal(endpointsOf(members)),
  )
  for (const terminal of terminals) await talk(terminal)
  const [ours, etcds] = terminals.map(({ transcript }) => transcript)
  expect(ours).toEqual(etcds)
}

const KEYS: readonly Step[] = [
  'put greeting hello',
  'put greeting again --prev-kv',
  ['put greeting', 'from standard input'],
  'put greeting --ignore-value',
  'put greeting other --ignore-lease',
  'put greeting',
  'put missing --ignore-value',
  'put --lease=4711 greeting x',
  'get greeting',
  'get nothing',
  ...['json', 'fields', 'simple', 'table'].map((format) => `get greeting -w ${format}`),
  'put a 3',
  'put b 2',
  'put c 1',
  'get a c',
  'get --prefix g',
  "get --prefix ''",
  'get --from-key b',
  'get a --from-key --limit=2 --keys-only',
  'get a --from-key --print-value-only',
  'get a --from-key --count-only',
  'get a --from-key --count-only -w fields',
  'get a --from-key --hex',
  'get a --from-key --hex -w json',
  'get a --from-key --order=DESCEND --sort-by=VALUE',
  'get a --from-key --sort-by=MODIFY --limit=1',
  'get a --from-key --order=WRONG',
  'get greeting --rev=2',
  'get greeting --rev=1000',
  'get a --consistency=s',
  'get a --consistency=x',
  'get a --from-key --min-mod-rev=8 --max-create-rev=9 -w fields',
  'get a --from-key --stream',
  'get --from-key --prefix a',
  'del nothing',
  'del a --prev-kv',
  'del b d --range',
  'del greet --prefix -w json',
  "del '' --from-key",
  'compaction 5',
  'compaction 5',
  'compaction 1000',
  'compaction 6 --physical',
  'get greeting --rev=3',
]

test.runIf(CAN_RUN)('puts, gets, deletes and compactions', async () => {
  await expectSame(async (terminal) => {
    for (const step of KEYS) await terminal.run(step)
  })
})

const TRANSACTIONS: readonly Step[] = [
  ['txn', 'create("t/a") = "0"\n\nput t/a 1\n\nget t/a\n\n'],
  ['txn', 'create("t/a") = "0"\n\nput t/a 1\n\nget t/a\n\n'],
  [
    'txn -i',
    'value("t/a") = "1"\nmod("t/a") > "0"\n\nput t/a 2\nput t/b "two words"\nget t/a\n\ndel t/a\n\n',
  ],
  ['txn -w json', 'ver("t/a") = "2"\n\ndel t/a\nget t/ --prefix\n\n\n'],
  ['txn -w fields', 'ver("t/b") = "1"\n\nget t/b\n\n\n'],
  ['txn', 'nonsense\n\n\n\n'],
  ['txn', '\nput t/a 1\nput t/a 2\n\n\n'],
]

test.runIf(CAN_RUN)('transactions, interactive ones too', async () => {
  await expectSame(async (terminal) => {
    for (const step of TRANSACTIONS) await terminal.run(step)
  })
})

test.runIf(CAN_RUN)('watches', async () => {
  await expectSame(async (terminal) => {
    const first = await terminal.run('put w/a first -w json')
    const { revision } = (JSON.parse(first) as { header: { revision: number } }).header
    const commands = [
      `watch w/ --prefix --prev-kv --rev=${revision}`,
      `watch w/a --rev=${revision} -w json`,
      `watch w/a w/c --rev=${revision} --progress-notify`,
      `watch w/a --rev=${revision} -- printenv ETCD_WATCH_EVENT_TYPE ETCD_WATCH_KEY`,
    ]
    const sessions = commands.map((command) => terminal.open(command))
    const talking = terminal.open('watch -i')
    talking.say(`nonsense\nwatch w/a --rev=${revision}\n`)
    // Wait for the past events first, or they might arrive in one response with the new ones.
    const beginnings = ['first', 'Zmlyc3Q=', 'first', '"w/a"', 'first']
    for (const [i, text] of beginnings.entries()) await [...sessions, talking][i]!.prints(text)
    talking.say('progress\n')
    await talking.prints('progress notify')
    await terminal.run('put w/a second')
    await terminal.run('del w/a')
    const ends = ['DELETE', '"type":1', 'DELETE', '"DELETE"']
    for (const [i, session] of sessions.entries()) {
      await session.prints(ends[i]!)
      session.stop()
      await terminal.note(commands[i]!, session)
    }
    await talking.prints('DELETE')
    await terminal.note('watch -i', talking)
  })
})

test.runIf(CAN_RUN)('leases', async () => {
  await expectSame(async (terminal) => {
    const [, id] = (await terminal.run('lease grant 100')).split(' ')
    const commands = [
      `put --lease=${id} leased x`,
      'get leased --keys-only --sort-by=VALUE -w json',
      `lease timetolive ${id} --keys`,
      `lease keep-alive --once ${id}`,
      'lease list',
      'lease list -w json',
      `lease revoke ${id}`,
      `lease revoke ${id}`,
      `lease timetolive ${id}`,
      `lease keep-alive ${id}`,
      'get leased',
      'lease grant long',
      'lease grant 9000000001',
    ]
    for (const command of commands) await terminal.run(command)
    const [, kept] = (await terminal.run('lease grant 100 -w simple')).split(' ')
    const session = terminal.open(`lease keep-alive ${kept}`)
    await session.prints('keepalived')
    session.stop()
    await terminal.note('lease keep-alive', session)
  })
})

test.runIf(CAN_RUN)('locks and elections', async () => {
  await expectSame(async (terminal) => {
    await terminal.run("lock one sh -c 'echo held; exit 3'")
    const holder = terminal.open('lock one')
    await holder.prints('one/')
    const waiting = terminal.open('lock one echo next')
    holder.stop()
    await waiting.prints('next')
    await terminal.note('lock one', holder)
    await terminal.note('lock one echo next', waiting)
    const leader = terminal.open('elect first me')
    await leader.prints('me')
    const listener = terminal.open('elect -l first')
    await listener.prints('me')
    for (const session of [listener, leader]) {
      session.stop()
      await terminal.note('elect', session)
    }
  })
})

const AS_ROOT = '--user root:secret'
const USERS: readonly Step[] = [
  'auth enable',
  'user add root:secret',
  'user add app --new-user-password=one',
  'user add service --no-password',
  'role add reader',
  'role grant-permission reader read --prefix app/',
  'role grant-permission reader readwrite own',
  'role grant-permission reader write x --from-key',
  'user grant-role app reader',
  'auth enable',
  'auth status',
  'get own',
  '--user app:wrong get own',
  '--user app:one put own value',
  '--user app:one get --prefix app/',
  '--user app:one put app/key value',
  '--user app:one user get app --detail',
  '--user app:one user list',
  `${AS_ROOT} user list`,
  `${AS_ROOT} role list`,
  `${AS_ROOT} role get root`,
  [`${AS_ROOT} user passwd app --interactive=false`, 'two\n'],
  `${AS_ROOT} role revoke-permission reader own`,
  '--user app:two get own',
  `${AS_ROOT} user revoke-role app reader`,
  `${AS_ROOT} role delete reader`,
  `${AS_ROOT} user delete app`,
  `${AS_ROOT} auth disable`,
  'auth status',
]

test.runIf(CAN_RUN)(
  'users, roles and authentication',
  async () => {
    await expectSame(async (terminal) => {
      for (const step of USERS) await terminal.run(step)
    })
  },
  240_000,
)
