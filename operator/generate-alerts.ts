// Writes src/resources/alerts.gen.ts with the chart's rules that concern one RaftCluster. The
// operator builds a cluster's PrometheusRule from them. The rules are edited only in the chart.

import { readFileSync, writeFileSync } from 'node:fs'
import { parse } from 'yaml'

interface Group {
  readonly name: string
  readonly rules: readonly unknown[]
}

const ALERTS = new URL('../charts/raftbase-operator/files/alerts.yaml', import.meta.url)
const OUTPUT = new URL('src/resources/alerts.gen.ts', import.meta.url)

/** These groups concern programs without the operator, and the operator itself. */
const NOT_OF_A_CLUSTER = ['raftbase.programs', 'raftbase.operator']

/** Returns the contents of the generated file. */
export function alertsModule(): string {
  const { groups } = parse(readFileSync(ALERTS, 'utf8')) as { groups: readonly Group[] }
  const own = groups.filter(({ name }) => !NOT_OF_A_CLUSTER.includes(name))
  return [
    '// Generated from charts/raftbase-operator/files/alerts.yaml by operator/generate-alerts.ts: make generate.',
    '',
    "import type { AlertGroup } from './alert-rules.ts'",
    '',
    `export const CLUSTER_ALERTS: readonly AlertGroup[] = ${JSON.stringify(own, null, 2)}`,
    '',
  ].join('\n')
}

if (import.meta.main) writeFileSync(OUTPUT, alertsModule())
