// Tests a cluster's PodMonitor and PrometheusRule, which has the chart's rules restricted to that
// cluster.

import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { alertsModule } from '../../../operator/generate-alerts.ts'
import { CLUSTER_ALERTS } from '../../../operator/src/resources/alerts.gen.ts'
import { buildPrometheusRule, exprFor } from '../../../operator/src/resources/monitors.ts'
import { observationOf } from '../support/observation.ts'

const { cluster } = observationOf({ story: '' })
const OWN = 'namespace="prod"'

test('the rules are those of the chart: make generate', () => {
  const path = new URL('../../../operator/src/resources/alerts.gen.ts', import.meta.url)
  expect(readFileSync(path, 'utf8')).toBe(alertsModule())
  const chart = parse(
    readFileSync(
      new URL('../../../charts/raftbase-operator/files/alerts.yaml', import.meta.url),
      'utf8',
    ),
  ) as { groups: { name: string }[] }
  expect([
    ...CLUSTER_ALERTS.map(({ name }) => name),
    'raftbase.programs',
    'raftbase.operator',
  ]).toEqual(chart.groups.map(({ name }) => name))
})

describe('an expression selects only one cluster', () => {
  test.each([
    [
      'raftbase_raft_has_leader_bool == 0',
      `raftbase_raft_has_leader_bool{${OWN},raftbase_cluster="demo"} == 0`,
    ],
    [
      'max by (namespace, name) (raftbase_operator_cluster_members{role="Parked"}) > 0',
      `max by (namespace, name) (raftbase_operator_cluster_members{${OWN},name="demo",role="Parked"}) > 0`,
    ],
    [
      'sum by (raftbase_cluster) (increase(raftbase_raft_leader_changes_total[10m]))',
      `sum by (raftbase_cluster) (increase(raftbase_raft_leader_changes_total{${OWN},raftbase_cluster="demo"}[10m]))`,
    ],
  ])('%s', (expr, expected) => {
    expect(exprFor(cluster, expr)).toBe(expected)
  })

  test("every metric of every rule has the cluster's selector", () => {
    const { groups } = buildPrometheusRule(cluster)['spec'] as {
      readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[]
    }
    const rules = groups.flatMap(({ rules: some }) => some)
    expect(rules.length).toBeGreaterThan(10)
    for (const { expr } of rules) {
      const metrics = expr.match(/\braftbase_(?!cluster\b)[a-z_]+/g)!
      const asked = expr.match(
        /\braftbase_(?!cluster\b)[a-z_]+\{namespace="prod",(name|raftbase_cluster)="demo"/g,
      )
      expect(asked).toHaveLength(metrics.length)
    }
  })
})
