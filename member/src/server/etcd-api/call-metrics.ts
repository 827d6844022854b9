// Counts gRPC calls under the metric names that etcd's dashboards and alerts use. Each method has
// its own meter, so a call needs only one lookup.

import type { Clock } from '../../../../lib/clock.ts'
import type { Counter, Histogram, Registry } from '../../../../lib/telemetry/metrics.ts'
import type { CallMeter } from '../../net/grpc/connection.ts'
import type { SlowRequests } from '../../store/node/usage/slow-requests.ts'
import { METHODS } from './methods.ts'
import { CODES } from '../../net/grpc/status.ts'

const LABELS = ['grpc_type', 'grpc_service', 'grpc_method']
/** The bounds of the histogram's buckets, in seconds. */
const BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]
/** The names of the status codes, indexed by code. */
const CODE_NAMES = Object.keys(CODES).map((name) =>
  name === 'ok' ? 'OK' : name[0]!.toUpperCase() + name.slice(1),
)

/** The type of each streaming method. All other methods are unary. */
const STREAMS: Readonly<Record<string, string>> = {
  '/etcdserverpb.KV/RangeStream': 'server_stream',
  '/etcdserverpb.Watch/Watch': 'bidi_stream',
  '/etcdserverpb.Lease/LeaseKeepAlive': 'bidi_stream',
  '/etcdserverpb.Maintenance/Snapshot': 'server_stream',
  '/v3electionpb.Election/Observe': 'server_stream',
  '/grpc.health.v1.Health/Watch': 'server_stream',
}

/** These calls wait or stay open by design, so they are never logged as slow. */
const LONG_LIVED = /\/(Watch|LeaseKeepAlive|Snapshot|Observe|Lock|Campaign)$/

interface Observers {
  /** Returns the histogram that records the milliseconds of a method's successful calls. */
  readonly trafficOf?: (path: string) => Pick<Histogram, 'observe'> | undefined
  readonly slowRequests?: SlowRequests
}

/** Returns the meter of each method, by its path. */
export function registerCallMetrics(
  registry: Registry,
  clock: Clock,
  { trafficOf, slowRequests }: Observers = {},
): ReadonlyMap<string, CallMeter> {
  const methods = [...METHODS.keys()].map((path) => ({
    path,
    labels: [STREAMS[path] ?? 'unary', ...path.split('/').slice(1)],
    endings: CODE_NAMES.map(() => 0),
  }))
  const started = registry.counterFamily({
    name: 'grpc_server_started_total',
    help: 'Calls started.',
    labelNames: LABELS,
  })
  // Every code has a series from the start, because a rate needs a sample from before the first
  // failure.
  registry.counterFrom(
    {
      name: 'grpc_server_handled_total',
      help: 'Calls completed, by status code.',
      labelNames: [...LABELS, 'grpc_code'],
      seriesMax: methods.length * CODE_NAMES.length,
    },
    () =>
      methods.flatMap(({ labels, endings }) =>
        endings.map((value, code) => ({ labels: [...labels, CODE_NAMES[code]!], value })),
      ),
  )
  const durations = registry.histogramFamily({
    name: 'grpc_server_handling_seconds',
    help: 'How long calls took.',
    labelNames: LABELS,
    bounds: BOUNDS,
  })
  const { received, sent } = registerBytes(registry)
  const watch = methods.find(({ path }) => path === '/etcdserverpb.Watch/Watch')!
  registry.gaugeFrom(
    { name: 'etcd_debugging_mvcc_watch_stream_total', help: 'Open watch calls.' },
    () => started.labelled(...watch.labels).value - watch.endings.reduce((a, b) => a + b),
  )
  const versions = registerVersions(registry)
  const meterOf = ({ path, labels, endings }: (typeof methods)[number]): CallMeter => {
    const traffic = trafficOf?.(path)
    const slow = LONG_LIVED.test(path) ? undefined : slowRequests
    const startedCounter = started.labelled(...labels)
    const countVersion = versions[labels[0] === 'unary' ? 'unary' : 'stream']
    let duration: Histogram | undefined
    return {
      started(call) {
        countVersion(call.header('client-api-version') ?? 'unknown')
        startedCounter.increment()
        return clock.monotonicMs()
      },
      received: (bytes) => received.increment(bytes),
      sent: (bytes) => sent.increment(bytes),
      ended(code, startedMs, user) {
        endings[code]!++
        duration ??= durations.labelled(...labels)
        const durationMs = clock.monotonicMs() - startedMs
        duration.observe(durationMs / 1000)
        if (code === CODES.ok) traffic?.observe(durationMs)
        if (slow?.isSlow(durationMs)) {
          slow.report({ method: path, user, durationMs, result: CODE_NAMES[code]! })
        }
      },
    }
  }
  return new Map(methods.map((method) => [method.path, meterOf(method)]))
}

function registerBytes(registry: Registry): Record<'received' | 'sent', Counter> {
  return {
    received: registry.counter({
      name: 'etcd_network_client_grpc_received_bytes_total',
      help: 'Bytes of messages from clients.',
    }),
    sent: registry.counter({
      name: 'etcd_network_client_grpc_sent_bytes_total',
      help: 'Bytes of messages to clients.',
    }),
  }
}

/** Clients can send any text, so only a value that looks like a version becomes a label. */
function registerVersions(
  registry: Registry,
): Record<'unary' | 'stream', (version: string) => void> {
  const requests = registry.counterFamily({
    name: 'etcd_server_client_requests_total',
    help: 'Calls by the version that their client names.',
    labelNames: ['type', 'client_api_version'],
  })
  const counting = (type: string) => {
    let lastVersion: string | undefined
    let counter: Counter
    return (version: string): void => {
      if (version !== lastVersion) {
        counter = requests.labelled(type, /^[\w.-]{1,20}$/.test(version) ? version : 'unknown')
        lastVersion = version
      }
      counter.increment()
    }
  }
  return { unary: counting('unary'), stream: counting('stream') }
}
