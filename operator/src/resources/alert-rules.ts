// The types of Prometheus rules as the chart writes them. alerts.gen.ts has the rules that concern
// one cluster.

export interface AlertGroup {
  readonly name: string
  readonly rules: readonly AlertRule[]
}

interface AlertRule {
  readonly alert: string
  readonly expr: string
  readonly for: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
}
