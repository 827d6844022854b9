// Tests the plugin's logic that needs no cluster: flags, shell parsing, health assessment, recovery
// plans and redaction. It also checks that the manual is up to date.

import { readFileSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import { adviceIn } from '../../../operator/plugin/build.ts'
import { archiverArguments } from '../../../operator/plugin/commands/archive.ts'
import { RECOVER } from '../../../operator/plugin/commands/recover.ts'
import type { Invocation } from '../../../operator/plugin/command.ts'
import { parseArguments } from '../../../operator/plugin/flags.ts'
import { COMMANDS } from '../../../operator/plugin/main.ts'
import { redacted, redactedText } from '../../../operator/plugin/report/redact.ts'
import { statementOf } from '../../../operator/plugin/shell/statement.ts'
import { quoted, wordsOf } from '../../../operator/plugin/shell/words.ts'
import { describeRecovery, planRecovery } from '../../../operator/plugin/status/recovery.ts'
import { assessHealth } from '../../../operator/plugin/status/health.ts'
import { CONDITION_REASONS } from '../../../operator/src/api/conditions.ts'
import { readRaftCluster } from '../../../operator/src/api/validate.ts'
import { failingPodOf, isQuotaLow } from '../../../operator/plugin/status/causes.ts'
import { screenOf } from '../../../operator/plugin/status/screen.ts'
import type { Overview } from '../../../operator/plugin/status/overview.ts'

const NOW = '2026-03-01T10:00:00Z'
const nowMs = Date.parse(NOW)

function page(name: string): string {
  return readFileSync(new URL(`../../../docs/${name}`, import.meta.url), 'utf8')
}

/** Builds a cluster from conditions written as `Type=Status/Reason`. */
function clusterWith(conditions: string, status: object = {}, spec: object = {}) {
  const found = Array.from(
    conditions.matchAll(/(\w+)=(\w+)\/(\w+)/g),
    ([, type, value, reason]) => {
      return { type, status: value, reason, message: `about ${reason}` }
    },
  )
  return readRaftCluster({
    apiVersion: 'raftbase.io/v1alpha1',
    kind: 'RaftCluster',
    metadata: { name: 'demo', namespace: 'prod', uid: 'u', generation: 1 },
    spec: { version: '0.2.0', ...spec },
    status: {
      phase: 'Healthy',
      checkedAt: NOW,
      observedGeneration: 1,
      conditions: found,
      ...status,
    },
  })!
}

function flagsOf(command: string, args: string) {
  return parseArguments(args.split(' '), COMMANDS.find(({ name }) => name === command)!.flags).flags
}

describe('archive', () => {
  const s3 = { bucket: 'b', encryption: 'AES256', credentialsSecretRef: { name: 's3' } }
  const url = 's3://b/prod/demo/archive'
  const undoFlags = `--archive=${url} --s3-region=r --encryption-key-file=/key`
  const cluster = clusterWith('', { archive: { url, undoFlags } }, { backup: { s3, archive: {} } })

  test.each([
    ['demo', `archive status ${url} --s3-region=r`],
    ['--backups', 'backup list s3://b/prod/demo --s3-region=r'],
    [
      '--hand-over 01-1',
      `archive hand-over ${url} --s3-region=r --encryption-key-file=/key --s3-encryption=AES256 --timeline=01-1`,
    ],
  ])('%s passes the location with the flags that its command accepts', (args, expected) => {
    expect(archiverArguments(cluster, flagsOf('archive', args))).toEqual(expected.split(' '))
  })

  test('two actions at once are refused, and so is a cluster without an archive', () => {
    expect(() =>
      archiverArguments(cluster, flagsOf('archive', '--backups --hand-over 01-1')),
    ).toThrow('not both')
    expect(() => archiverArguments(clusterWith(''), flagsOf('archive', 'demo'))).toThrow(
      'set spec.backup.archive',
    )
  })
})

describe('flags', () => {
  test('a switch accepts only true or false', () => {
    expect(flagsOf('recover', '--accept-data-loss=false').isSet('accept-data-loss')).toBe(false)
    expect(() => flagsOf('recover', '--accept-data-loss=no')).toThrow('give true or false')
  })

  test('--dry-run is never taken for the value of another flag', () => {
    expect(() => flagsOf('restore', '--backup --dry-run')).toThrow('--backup needs a value')
  })

  test('a time needs its unit', () => {
    expect(flagsOf('logs', '--since 1h30m').durationMs('since')).toBe(5_400_000)
    expect(() => flagsOf('logs', '--since=10').durationMs('since')).toThrow('such as 30s')
  })
})

const overviewOf = (conditions: string, status: object, seen: object = {}): Overview => ({
  name: 'demo',
  namespace: 'prod',
  verdict: 'NeedsAttention',
  summary: '',
  findings: [],
  notes: [],
  members: [],
  clients: [],
  status: clusterWith(conditions, status).status,
  ...seen,
})

describe('the next steps', () => {
  test('include compaction only for a quota, also if the status does not list it', () => {
    const full = 'Degraded=True/NoSpace'
    const listed = (resource: string) => overviewOf(full, { lowSpace: [{ resource }] })
    const reported = (quotaUsedBytes: number) =>
      overviewOf(full, {}, { members: [{ answer: { quotaBytes: 100, quotaUsedBytes } }] })
    expect([listed('Quota'), reported(95)].map(isQuotaLow)).toEqual([true, true])
    expect([listed('Volume'), reported(5)].map(isQuotaLow)).toEqual([false, false])
  })

  test('include no compaction without a history', () => {
    const output = { width: 80, paint: (_style: unknown, text: string) => text }
    const options = { cluster: clusterWith(''), nowMs: 0, where: '', isVerbose: false, output }
    const offers = [1, 0].map((historyBytes) => {
      const answer = { quotaBytes: 100, quotaUsedBytes: 100, historyBytes }
      const members = [{ name: 'demo-0', answer }]
      const screen = screenOf(overviewOf('Degraded=True/NoSpace', {}, { members }), options)
      return screen.join().includes('raftbase compact')
    })
    expect(offers).toEqual([true, false])
  })

  test('name the failing pod, also if the status does not', () => {
    const failing = 'MembersHealthy=False/ApplicationFailing'
    const members = [{ name: 'voter', healthy: true, reason: 'MachineFailed' }]
    const clients = [{ name: 'looping', isReady: true, restarts: 3 }]
    const overviews = [
      overviewOf(failing, { failingPod: 'named', members }),
      overviewOf(failing, { members }, { clients }),
      overviewOf(failing, {}, { clients: [...clients, { name: 'unready', isReady: false }] }),
      overviewOf(failing, {}, { clients }),
      overviewOf('MembersHealthy=False/MemberDown', { members }),
    ]
    expect(overviews.map(failingPodOf)).toEqual(['named', 'voter', 'unready', 'looping', undefined])
  })
})

describe('the shell', () => {
  test('reads back whatever it prints, and prints no control character', () => {
    const pieces = ['', ...Array.from('a "\'\\#\n\té\u202e\u00a0\u3000😀')].map((text) =>
      Buffer.from(text),
    )
    pieces.push(Buffer.of(0xff), Buffer.of(0))
    const words = pieces.flatMap((a) =>
      pieces.flatMap((b) => pieces.map((c) => Buffer.concat([a, b, c]))),
    )
    const wrong = words.filter((word) => {
      const [, read, ...more] = wordsOf(`get ${quoted(word)}`)
      return read?.equals(word) !== true || more.length > 0 || /[\p{Cc}\p{Cf}]/u.test(quoted(word))
    })
    expect(wrong).toEqual([])
  })

  test.each([
    ['put a "b', 'the quote of word 3 does not end'],
    [String.raw`put a "C:\dir"`, String.raw`\d is not a valid escape`],
    ["get ''", 'KEY is empty'],
    ['get a 0', 'REVISION is 0'],
    ['get a 9007199254740993', 'REVISION is 9007199254740993'],
    ['del a', '--read-only'],
  ])('refuses %s', (line, message) => {
    expect(() => statementOf(line, { isReadOnly: true })).toThrow(message)
  })

  test('takes the largest revision', () => {
    const number = Number.MAX_SAFE_INTEGER
    expect(statementOf(`get a ${number}`, { isReadOnly: true })).toMatchObject({ number })
  })
})

describe('the health assessment', () => {
  const serves = 'QuorumAvailable=True/Available'
  const rollout = { phase: 'Updating', operation: { type: 'Rollout', step: 'AwaitPod' } }
  const rolling = `${serves} Ready=False/Updating MembersHealthy=False/Updating UpToDate=False/RolloutInProgress`
  test.each([
    [
      'Well',
      `${serves} Ready=True/Healthy Progressing=False/Settled TLSReady=False/RotationInProgress`,
      {},
    ],
    ['Busy', `${serves} Ready=True/Healthy`, { observedGeneration: 0 }],
    ['Busy', rolling, rollout],
    [
      'Busy QuotaTooLarge',
      `${rolling} Degraded=True/QuotaTooLarge`,
      { ...rollout, problem: 'QuotaTooLarge' },
    ],
    [
      'Busy WaitingForQuorum',
      'Ready=False/Bootstrapping QuorumAvailable=False/NotBootstrapped Bootstrapped=False/WaitingForQuorum',
      { phase: 'Bootstrapping', operation: { message: '3 of 3 members have joined' } },
    ],
    [
      'Busy',
      'Ready=False/Restoring Bootstrapped=False/Restoring',
      { phase: 'Restoring', operation: { message: 'about Restoring' } },
    ],
    [
      'NeedsAttention Stalled',
      `${rolling} Progressing=False/Stalled`,
      { ...rollout, problem: 'Stalled' },
    ],
    ['NeedsAttention Overdue', `${serves} Ready=True/Healthy BackupHealthy=False/Overdue`, {}],
    [
      'NeedsAttention WaitingForUser',
      `${serves} Ready=False/RolloutPending UpToDate=False/WaitingForUser`,
      {},
    ],
    [
      'NeedsAttention MemberDown',
      `${serves} Ready=False/MemberDown MembersHealthy=False/MemberDown Degraded=True/RedundancyReduced`,
      { problem: 'MemberDown' },
    ],
    [
      'NotServing QuorumLost MemberDown',
      'MembersHealthy=False/MemberDown QuorumAvailable=False/QuorumLost',
      { problem: 'QuorumLost' },
    ],
    [
      'Hibernated',
      'Ready=False/Hibernated QuorumAvailable=False/Hibernated',
      { phase: 'Hibernated' },
    ],
    [
      'NeedsAttention Overdue',
      'QuorumAvailable=False/Hibernated MembersHealthy=False/Hibernated BackupHealthy=False/Overdue',
      { phase: 'Hibernated', problem: 'Overdue' },
    ],
    ['Unknown NoOperator', `${serves} Ready=True/Healthy`, { checkedAt: '2026-03-01T09:57:00Z' }],
  ])('is %s for %s', (expected, conditions, status) => {
    const { verdict, findings } = assessHealth({
      cluster: clusterWith(conditions, status),
      answers: [],
      nowMs,
      advice: {},
    })
    expect([verdict, ...findings.map(({ reason }) => reason)].join(' ')).toBe(expected)
  })
})

describe('a recovery', () => {
  const survivors = [
    { name: 'demo-1', term: 4, index: 90, applied: 80 },
    { name: 'demo-0', term: 3, index: 95 },
  ]
  const lost = (status: object = {}, spec: object = {}) =>
    clusterWith('QuorumAvailable=False/QuorumLost', { survivors, ...status }, spec)

  test('from a worse survivor says what else is lost, and that a majority may come back', () => {
    const plan = planRecovery(lost(), { survivor: 'demo-0', nowMs })
    expect(describeRecovery(plan, { nowMs, width: 200 }).join('\n')).toMatch(
      /demo-1 has more of the log.*nothing is lost: try that first/s,
    )
  })

  test.each([
    [{ clusterId: 'c1', lastIndex: 91 }, true, /--archive demo --to latest --timeline t-1/],
    [{ clusterId: 'c1', lastIndex: 80 }, false, /nothing more than the survivor/],
    [{ clusterId: 'c1', lastIndex: 90 }, false, /may have more .* may never have been committed/],
    [{ clusterId: 'before', lastIndex: 91 }, false, /may have more/],
    [{ otherHistories: [{ timeline: 'copy-1' }] }, false, /never takes .*copy-1/],
  ])('compares the survivor with the archive %j', (archive, hasArchiveMore, text) => {
    const cluster = lost({ clusterId: 'c1', archive: { timeline: 't-1', ...archive } })
    const plan = planRecovery(cluster, { survivor: undefined, nowMs })
    expect(plan.hasArchiveMore).toBe(hasArchiveMore)
    expect(describeRecovery(plan, { nowMs, width: 80 }).join('\n')).toMatch(text)
  })

  test('gives up the writes of the archive only for a survivor that is named', async () => {
    const archive = { timeline: 't-1', clusterId: 'c1', lastIndex: 91 }
    const cluster = lost({ clusterId: 'c1', archive })
    const patch = vi.fn<() => Promise<unknown>>(() => Promise.resolve(cluster))
    const api = { get: () => Promise.resolve(cluster), nowMs: () => nowMs, patch }
    const lines = vi.fn<(lines: string[]) => void>()
    const output = { width: 80, lines, remark: () => undefined }
    const run = (args: string, consent = true) => {
      const flags = flagsOf('recover', `--accept-data-loss=${consent} ${args}`)
      return RECOVER.run({ name: 'demo', flags, api, output } as unknown as Invocation)
    }
    await run('--wait=false', false)
    expect(lines.mock.lastCall![0].join()).toMatch(/Restore the archive.* --survivor demo-1\.$/)
    await run('--wait=false --survivor demo-1', false)
    expect(lines.mock.lastCall![0][1]).toContain('give up the writes that only the archive has')
    await expect(run('--wait=false')).rejects.toThrow(/demo-1 lacks: .* --survivor demo-1$/)
    expect(patch).not.toHaveBeenCalled()
    expect(await run('--wait=false --survivor demo-1')).toBe(0)
    expect(patch.mock.calls).toMatchObject([
      [{}, 'demo', { spec: { recovery: { survivor: 'demo-1' } } }],
    ])
  })

  test.each([
    ['bring the operator back', lost({ checkedAt: '2026-03-01T09:00:00Z' })],
    ['is paused', lost({}, { paused: true })],
    ['is under way', lost({ recovery: { phase: 'Rewriting', message: '' } })],
    ['names no survivor', lost({ survivors: [] })],
  ])('is not requested: %s', (message, cluster) => {
    expect(() => planRecovery(cluster, { survivor: undefined, nowMs })).toThrow(message)
  })
})

describe('redaction', () => {
  test.each([
    'password=CANARY and more',
    'AWS_SECRET_ACCESS_KEY=CANARY',
    '{\\"a\\":1} "token": "CANARY b"',
    'Authorization: Basic CANARYCANARY=',
    'eyJhbGc.CANARY.sig',
    'https://a:CANARY@host/CANARY?b=CANARY',
    '-----BEGIN EC PRIVATE KEY-----\nCANARY\n-----END EC PRIVATE KEY-----',
  ])('takes the secret out of %j', (text) => {
    expect(redactedText(text)).not.toContain('CANARY')
  })

  test('looks into JSON in a ConfigMap, and keeps references to Secrets and tolerations', () => {
    const kept = { credentialsSecretRef: { name: 's3' }, tolerations: [{ key: 'a', value: 'b' }] }
    expect(redacted({ ...kept, data: { file: '{"token":"CANARY","epoch":2}' } })).toEqual({
      ...kept,
      data: { file: '{"token":"[redacted]","epoch":2}' },
    })
  })
})

describe('the manual', () => {
  test('gives status plain-text advice for each reason that indicates a problem', () => {
    const advice = adviceIn('docs/operator.md', page('operator.md'))
    const reasons = [...CONDITION_REASONS.Degraded, ...CONDITION_REASONS.RecoveryRequired]
    expect(
      reasons.filter((reason) => !advice[reason]?.text || advice[reason].text.includes('](')),
    ).toEqual([])
  })
})
