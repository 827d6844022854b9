// Counts the results of the client URL's probes, under etcd's metric names.

import type { Registry } from '../../../../lib/telemetry/metrics.ts'

export interface ProbeMetrics {
  health(hasPassed: boolean): void
  /** `probe` is `livez` or `readyz`. */
  check(probe: string, name: string, hasPassed: boolean): void
}

export function registerProbeMetrics(registry: Registry): ProbeMetrics {
  const passed = registry.counter({
    name: 'etcd_server_health_success',
    help: 'Successful /health checks.',
  })
  const failed = registry.counter({
    name: 'etcd_server_health_failures',
    help: 'Failed /health checks.',
  })
  const last = registry.gaugeFamily({
    name: 'etcd_server_healthcheck',
    help: 'Whether the most recent run of a check passed.',
    labelNames: ['type', 'name'],
  })
  const all = registry.counterFamily({
    name: 'etcd_server_healthchecks_total',
    help: 'Checks by their result.',
    labelNames: ['type', 'name', 'status'],
  })
  return {
    health: (hasPassed) => (hasPassed ? passed : failed).increment(),
    check(probe, name, hasPassed) {
      last.labelled(probe, name).set(Number(hasPassed))
      all.labelled(probe, name, hasPassed ? 'success' : 'error').increment()
    },
  }
}
