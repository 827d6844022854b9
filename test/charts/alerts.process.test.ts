// Prometheus' own engine evaluates the chart's rules: these alerts fire when they should, and only then.
// Needs promtool on the PATH.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { DEADLINE_MS } from '../support/eventually.ts'
import { CHART } from '../support/helm.ts'
import { hasPrograms } from '../support/tools.ts'

const CLUSTER = 'namespace="prod",name="demo"'
const PROGRAM = 'namespace="prod",job="shop"'
const PROGRAM_LATE = 'RaftbaseProgramArchiveLate'
const NOT_RENEWED = 'RaftbaseCertificatesNotRenewed'
const MINUTES = 30

function health(reason: string): string {
  return `raftbase_operator_cluster_backup_health_info{${CLUSTER},reason="${reason}"}`
}

function archive(reason: string): string {
  return `raftbase_operator_cluster_condition{${CLUSTER},type="ArchiveHealthy",reason="${reason}"}`
}

function tls(reason: string): string {
  return `raftbase_operator_cluster_condition{${CLUSTER},type="TLSReady",reason="${reason}"}`
}

const LAST_GAP = `raftbase_operator_cluster_archive_last_gap_timestamp_seconds{${CLUSTER}}`
const NEXT_RUN = `raftbase_operator_cluster_next_backup_timestamp_seconds{${CLUSTER},schedule="nightly"}`
const OVERDUE = `raftbase_operator_cluster_status_overdue_seconds{${CLUSTER}}`

/** Time begins at 0, and the series keeps its value for half an hour, or for `minutes`. */
const CASES = [
  { series: health('BackedUp'), value: 1, firing: [] },
  { series: health('SchedulePaused'), value: 1, firing: [] },
  { series: health('BackupFailed'), value: 1, firing: ['RaftbaseBackupFailed'] },
  { series: health('VerifyFailed'), value: 1, firing: ['RaftbaseBackupFailed'] },
  { series: health('InvalidSchedule'), value: 1, firing: ['RaftbaseBackupFailed'] },
  { series: health('Overdue'), value: 1, firing: ['RaftbaseBackupLate'] },
  { series: archive('Hibernated'), value: 1, firing: [] },
  { series: archive('ArchiverDown'), value: 1, firing: ['RaftbaseArchiveLate'] },
  { series: archive('ClockSkew'), value: 1, firing: ['RaftbaseArchiveClockSkew'] },
  { series: LAST_GAP, value: 60, firing: ['RaftbaseArchiveGap'] },
  { series: LAST_GAP, value: -86_400, firing: [] },
  { series: `raftbase_archive_lag_seconds{${PROGRAM}}`, value: 60, firing: [] },
  { series: `raftbase_archive_lag_seconds{${PROGRAM}}`, value: 200, firing: [PROGRAM_LATE] },
  { series: `raftbase_archive_failing_tasks{${PROGRAM}}`, value: 1, firing: [PROGRAM_LATE] },
  {
    series: `raftbase_operator_cluster_expiring_user_info{${CLUSTER},user="shop"}`,
    value: 1,
    firing: ['RaftbaseClientCertificateExpiring'],
  },
  { series: tls('OldCAExpiring'), value: 1, firing: ['RaftbaseOldCAExpiring'] },
  { series: tls('IssuerNotReady'), value: 1, firing: [NOT_RENEWED], minutes: 90 },
  { series: tls('RotationRefused'), value: 1, firing: [], minutes: 90 },
  { series: NEXT_RUN, value: 3600, firing: [] },
  { series: NEXT_RUN, value: 60, firing: ['RaftbaseBackupLate'] },
  { series: OVERDUE, value: 120, firing: [] },
  { series: OVERDUE, value: 400, firing: ['RaftbaseStatusStale'] },
]

describe.runIf(hasPrograms('the alerts', 'promtool'))('after half an hour', () => {
  test.each(CASES)('$series at $value fires $firing', (one) => {
    const { series, value, firing, minutes = MINUTES } = one
    const query = {
      expr: `count by (alertname) (ALERTS{alertstate="firing",${series.includes(PROGRAM) ? PROGRAM : CLUSTER}})`,
      eval_time: `${minutes}m`,
      exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    }
    const input_series = [{ series, values: `${value}+0x${minutes}` }]
    expect(runPromtool(input_series, query)).toEqual(SUCCESS)
  })

  // Each value says how many of a minute's 100 reconciles started within a second. The others took 20 s.
  test.each([
    { what: 'a few slow reconciles', fast: '0+95x30', firing: [] },
    { what: 'a backlog of five minutes after a restart', fast: '0+0x5 100+100x24', firing: [] },
    { what: 'a lasting backlog', fast: '0+70x30', firing: ['RaftbaseOperatorQueueSlow'] },
  ])('$what fires $firing', ({ fast, firing }) => {
    const buckets = { '1': fast, '10': fast, '30': '0+100x30', '+Inf': '0+100x30' }
    const series = Object.entries(buckets).map(([le, values]) => ({
      series: `raftbase_operator_workqueue_latency_seconds_bucket{le="${le}"}`,
      values,
    }))
    const query = {
      expr: 'count by (alertname) (max_over_time(ALERTS{alertstate="firing",severity="warning"}[30m]))',
      eval_time: `${MINUTES}m`,
      exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
    }
    expect(runPromtool(series, query)).toEqual(SUCCESS)
  })
})

const SUCCESS = { code: 0, said: expect.stringContaining('SUCCESS') }

function runPromtool(input_series: readonly object[], query: object) {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-alerts-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const tests = [{ interval: '1m', input_series, promql_expr_test: [query] }]
  const rule_files = [join(CHART, 'files/alerts.yaml')]
  writeFileSync(join(directory, 'test.json'), JSON.stringify({ rule_files, tests }))
  const ran = spawnSync('promtool', ['test', 'rules', 'test.json'], {
    cwd: directory,
    encoding: 'utf8',
    timeout: DEADLINE_MS,
  })
  return { code: ran.status, said: ran.stdout + ran.stderr }
}
