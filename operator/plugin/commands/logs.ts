// `logs` merges the logs of all members and client pods by timestamp.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { clientPodsOf, findCluster, type MemberPod, podNamed, podsOf } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import type { Flags } from '../flags.ts'
import { objectIn } from '../kube/streams.ts'
import { Follower } from '../logs/follow.ts'
import { type LogLine, type LogQuery, merged, openLog } from '../logs/lines.ts'
import { type Output, plainText, type Style } from '../output.ts'

const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal']
/** Each pod's log takes a connection to the API server. */
const CLIENT_PODS_MAX = 30
const MEMBER_STYLES: readonly Style[] = ['cyan', 'magenta', 'blue', 'green', 'yellow']
/** Every member log line has these fields, and the printed prefix already conveys them. */
const HIDDEN_FIELDS = ['level', 'ts', 'msg', 'memberId', 'cluster']

export const LOGS: Command = {
  name: 'logs',
  argument: '[NAME]',
  summary: 'Print the logs of all members, merged in order',
  description:
    "Merges the logs of all members and client pods by timestamp (UTC, by each node's clock). With " +
    '--follow, it continues across restarts and picks up new pods.',
  examples: ['demo --since 10m', 'demo -f --level warn', 'demo --previous --member demo-1'],
  flags: [
    { name: 'follow', short: 'f', help: 'stream new lines until Ctrl-C' },
    { name: 'since', value: 'TIME', help: 'only lines newer than this: 30s, 10m, 2h' },
    { name: 'tail', value: 'LINES', help: 'only the last lines of each member' },
    { name: 'previous', short: 'p', help: 'print the logs from before the last container restart' },
    { name: 'level', value: 'LEVEL', choices: LEVELS, help: 'minimum level to print' },
    { name: 'member', value: 'MEMBER', help: 'only this member or pod; may be repeated' },
    { name: 'tier', value: 'TIER', choices: ['members', 'clients'], help: 'only these pods' },
    {
      name: 'output',
      short: 'o',
      value: 'FORMAT',
      choices: ['json'],
      help: 'json: one object per line',
    },
  ],
  permissions: 'list pods; get pods/log',
  run,
}

async function run(invocation: Invocation): Promise<number> {
  const { api, name, flags, output } = invocation
  const query = queryOf(flags)
  const pods = await podLister(invocation, await findCluster(api, name))
  const first = await pods()
  const print = async (line: LogLine) => {
    const text = render(line, flags, output)
    if (text === undefined) return
    await (flags.text('output') === 'json' ? output.lines([text]) : output.paintedLines([text]))
  }
  const follower = new Follower({
    first,
    query,
    pods,
    open: (member, logQuery) => openLog(api, member, logQuery),
    print,
    warn: (message) => output.remark(`warning: ${message}`),
  })
  for await (const line of merged(await openAll(first, query, invocation))) {
    follower.note(line)
    await print(line)
  }
  return flags.isSet('follow') ? follower.run() : EXIT_CLEAN
}

/** Returns a function that lists the chosen pods. A client pod stays chosen until it is gone. */
async function podLister({ api, flags, output }: Invocation, cluster: RaftCluster) {
  const tier = flags.text('tier')
  const list = () =>
    Promise.all([
      tier === 'clients' ? [] : podsOf(api, cluster.metadata.name),
      tier === 'members' ? [] : clientPodsOf(api, cluster),
    ])
  const named = flags.all('member')
  const all = named.length === 0 ? [] : (await list()).flat()
  const only = named.map((member) => podNamed(all, member, 'member').name)
  let chosen = new Set<string>()
  let hasWarned = false
  return async (): Promise<readonly MemberPod[]> => {
    const [members, clients] = await list()
    if (only.length > 0) return [...members, ...clients].filter(({ name }) => only.includes(name))
    const some = clients
      .toSorted((left, right) => Number(chosen.has(right.name)) - Number(chosen.has(left.name)))
      .slice(0, CLIENT_PODS_MAX)
    chosen = new Set(some.map(({ name }) => name))
    if (some.length < clients.length && !hasWarned) {
      const share = `${some.length} of ${clients.length} client pods`
      output.remark(`warning: only ${share} are read; name others with --member`)
      hasWarned = true
    }
    return [...members, ...some]
  }
}

function queryOf(flags: Flags): LogQuery {
  if (flags.isSet('follow') && flags.isSet('previous')) {
    throw new Failure('usage', '--previous cannot be followed: leave out one of the two')
  }
  const sinceMs = flags.durationMs('since')
  return {
    sinceSeconds: sinceMs === undefined ? undefined : Math.ceil(sinceMs / 1000),
    tailLines: flags.text('tail') === '-1' ? undefined : flags.count('tail', 1e9),
    previous: flags.isSet('previous') || undefined,
  }
}

/** A member without a log causes a warning, and does not keep the others from being read. */
async function openAll(
  pods: readonly MemberPod[],
  query: LogQuery,
  { api, flags, output }: Invocation,
) {
  const opened = await Promise.all(pods.map(({ name }) => orFailure(openLog(api, name, query))))
  const forbidden = opened.find((log) => isFailure(log, 'forbidden'))
  if (forbidden !== undefined) throw forbidden
  const logs = opened.flatMap((log) => (isFailure(log) ? [] : [log]))
  const missing = opened.flatMap((log, at) =>
    isFailure(log) ? [`${pods[at]!.name}: ${log.message}`] : [],
  )
  if (logs.length === 0 && !flags.isSet('follow')) {
    throw new Failure(
      'notFound',
      `there is no log (${missing.join('; ') || 'there is no such pod'})`,
    )
  }
  for (const message of missing) output.remark(`warning: ${message}`)
  return logs
}

/**
 * Returns undefined for a line below `--level`. A line that is not JSON comes from a crash, and
 * counts as an error.
 */
function render({ member, time, text }: LogLine, flags: Flags, output: Output): string | undefined {
  const fields = objectIn(text) ?? { ts: time, msg: text }
  const level = typeof fields['level'] === 'string' ? fields['level'] : 'error'
  const rank = LEVELS.indexOf(level)
  if (rank !== -1 && rank < LEVELS.indexOf(flags.text('level') ?? 'trace')) return undefined
  if (flags.text('output') === 'json') return JSON.stringify({ pod: member, level, ...fields })
  const details = Object.entries(fields)
    .filter(([field]) => !HIDDEN_FIELDS.includes(field))
    .map(([field, value]) => {
      const isWord = typeof value === 'string' && /^[^\s"=]+$/.test(value)
      return ` ${field}=${isWord ? value : JSON.stringify(value)}`
    })
  // The name of a client pod ends in random letters and digits.
  const ordinal = Number.parseInt(member.slice(member.lastIndexOf('-') + 1), 36)
  const levelStyle = level === 'warn' ? 'yellow' : rank > LEVELS.indexOf('warn') ? 'red' : 'dim'
  const message = typeof fields['msg'] === 'string' ? fields['msg'] : ''
  return [
    output.paint('dim', `${time.slice(0, 23)}Z`),
    output.paint(MEMBER_STYLES[ordinal % MEMBER_STYLES.length]!, plainText(member)),
    output.paint(levelStyle, plainText(level).toUpperCase().padEnd(5)),
    plainText(message) + output.paint('dim', plainText(details.join(''))),
  ].join(' ')
}
