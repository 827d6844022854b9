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

/** This group concerns the operator itself, not any cluster. */
const OPERATORS_OWN = 'raftbase.operator'

/** Returns the contents of the generated file. */
export function alertsModule(): string {
  const groups = parse(readFileSync(ALERTS, 'utf8')) as readonly Group[]
  const own = groups.filter(({ name }) => name !== OPERATORS_OWN)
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
