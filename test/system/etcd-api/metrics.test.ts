// Tests the metrics that dashboards and alerts for etcd read: their names, labels and buckets, and
// that their values change.

import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { memberStatus } from './support/administration-client.ts'
import { onCluster, type ServerProcess } from './support/clusters.ts'
import { refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'

/** The long timeout keeps a busy machine from causing an election. */
const CALM = '--election-timeout=2000'
/** The default would depend on the machine's memory limit. */
const QUOTA = `--quota-backend-bytes=${2 ** 31}`
const PUT = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
const WATCH = 'grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"'

const CALL = 'grpc_method grpc_service grpc_type'
/**
 * The metrics that etcd's alerts and dashboards read, by type. Each name is followed by its labels.
 */
const READ = {
  gauge: `etcd_server_has_leader, etcd_server_quota_backend_bytes, etcd_mvcc_db_total_size_in_bytes,
    etcd_mvcc_db_total_size_in_use_in_bytes, etcd_server_proposals_committed_total,
    etcd_server_proposals_applied_total, etcd_server_proposals_pending, process_resident_memory_bytes,
    process_open_fds, process_max_fds, process_start_time_seconds, etcd_cluster_version cluster_version,
    etcd_network_active_peers Local Remote, etcd_network_known_peers Local Remote,
    etcd_disk_wal_write_bytes_total, etcd_debugging_auth_revision, etcd_debugging_mvcc_watcher_total,
    os_fd_used, os_fd_limit`,
  counter: `etcd_server_leader_changes_seen_total, etcd_server_proposals_failed_total,
    grpc_server_handled_total grpc_code ${CALL}, grpc_server_started_total ${CALL},
    etcd_network_client_grpc_received_bytes_total, etcd_network_client_grpc_sent_bytes_total,
    etcd_network_peer_received_bytes_total From, etcd_network_peer_sent_bytes_total To,
    etcd_server_slow_apply_total, etcd_server_heartbeat_send_failures_total,
    etcd_server_slow_read_indexes_total, etcd_server_read_indexes_failed_total,
    etcd_debugging_server_lease_expired_total,
    process_cpu_seconds_total`,
  histogram: `etcd_network_peer_round_trip_time_seconds To le, etcd_disk_wal_fsync_duration_seconds le,
    etcd_debugging_snap_save_total_duration_seconds le,
    etcd_disk_backend_commit_duration_seconds le, grpc_server_handling_seconds ${CALL} le`,
}

/** Returns every value, keyed by its name and sorted labels. */
async function scrape({ clientPort }: ServerProcess): Promise<Record<string, number>> {
  const { body } = await ask(`http://127.0.0.1:${clientPort}/metrics`)
  const samples = [...body.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)]
  return Object.fromEntries(
    samples.map(([, name, labels, value]) => [
      labels === undefined ? name! : `${name}{${labels.split(',').toSorted().join(',')}}`,
      Number(value),
    ]),
  )
}

/** Resolves with the value once it is at least `least`. */
function reaches(member: ServerProcess, series: string, least: number): Promise<number> {
  const read = async (): Promise<number | undefined> => {
    const value = (await scrape(member))[series] ?? 0
    return value >= least ? value : undefined
  }
  return eventually(`${series} reaches ${least}`, read, { everyMs: 100 })
}

onCluster({ raftbase: [CALM, QUOTA], etcd: [CALM, '--metrics=extensive'] }, (running) => {
  const idOf = async (member: ServerProcess): Promise<string> =>
    (await memberStatus(running.client(member))).header!.memberId.toString(16)

  test('calls are counted by method and code, from zero on', async () => {
    const { leader } = await running.settled()
    const client = running.client(leader)
    await client.put({ key: 'a', value: new Uint8Array(200_000) })
    await refusalOf(client.put({}))
    await client.range({ key: 'a' })
    expect(await scrape(leader)).toMatchObject({
      [`grpc_server_started_total{${PUT}}`]: 2,
      [`grpc_server_handled_total{grpc_code="OK",${PUT}}`]: 1,
      [`grpc_server_handled_total{grpc_code="InvalidArgument",${PUT}}`]: 1,
      [`grpc_server_handled_total{grpc_code="DataLoss",${PUT}}`]: 0,
      [`grpc_server_handling_seconds_bucket{${PUT},le="10"}`]: 2,
    })
    await reaches(leader, 'etcd_network_client_grpc_received_bytes_total', 200_000)
    await reaches(leader, 'etcd_network_client_grpc_sent_bytes_total', 200_000)
  })

  test.skipIf(running.isEtcd)(
    'a watch whose client disconnects is counted as canceled',
    async () => {
      const { leader } = await running.settled()
      const { call } = running.client(leader).watch()
      await reaches(leader, `grpc_server_started_total{${WATCH}}`, 1)
      call.cancel()
      const canceled = `grpc_server_handled_total{grpc_code="Canceled",${WATCH}}`
      expect(await reaches(leader, canceled, 1)).toBe(1)
    },
  )

  test('probes are counted by their result, and calls by the version of their client', async () => {
    const { leader } = await running.settled()
    for (const path of ['health', 'livez'])
      await ask(`http://127.0.0.1:${leader.clientPort}/${path}`)
    await running.client(leader).range({ key: 'a' }, { 'client-api-version': '3.4' })
    expect(await scrape(leader)).toMatchObject({
      etcd_server_health_success: 1,
      etcd_server_health_failures: 0,
      'etcd_server_healthcheck{name="serializable_read",type="livez"}': 1,
      'etcd_server_healthchecks_total{name="serializable_read",status="success",type="livez"}': 1,
      'etcd_server_client_requests_total{client_api_version="3.4",type="unary"}': 1,
    })
  })

  test('each member reports its role, its log, its disk and its size', async () => {
    const { leader } = await running.settled()
    for (const member of running.cluster.members) {
      await reaches(member, 'etcd_mvcc_db_total_size_in_use_in_bytes', 200_000)
      await reaches(member, 'etcd_mvcc_db_total_size_in_bytes', 200_000)
      await reaches(member, 'etcd_disk_wal_fsync_duration_seconds_bucket{le="8.192"}', 1)
      await reaches(member, 'etcd_server_leader_changes_seen_total', 1)
      const { raftIndex } = await memberStatus(running.client(member))
      await reaches(member, 'etcd_server_proposals_committed_total', raftIndex)
      await reaches(member, 'etcd_server_proposals_applied_total', raftIndex)
      expect(await scrape(member)).toMatchObject({
        etcd_server_has_leader: 1,
        etcd_server_is_leader: Number(member === leader),
        etcd_server_is_learner: 0,
        etcd_server_quota_backend_bytes: 2 ** 31,
        etcd_debugging_mvcc_keys_total: 1,
        etcd_debugging_mvcc_current_revision: 2,
        [`etcd_server_id{server_id="${await idOf(member)}"}`]: 1,
        'etcd_disk_backend_commit_duration_seconds_bucket{le="0.001"}': expect.any(Number),
      })
    }
  })

  test('bytes and round trips are counted for each peer', async () => {
    const { leader, followers } = await running.settled()
    await running.client(leader).put({ key: 'a', value: new Uint8Array(1_000_000) })
    const [from, to] = [await idOf(leader), await idOf(followers[0]!)]
    await reaches(leader, `etcd_network_peer_sent_bytes_total{To="${to}"}`, 1_000_000)
    const received = `etcd_network_peer_received_bytes_total{From="${from}"}`
    expect(await reaches(followers[0]!, received, 1_000_000)).toBeLessThan(5_000_000)
    const trips = `etcd_network_peer_round_trip_time_seconds_bucket{To="${to}",le="3.2768"}`
    await reaches(leader, trips, 1)
  })

  test("the metrics that alerts and dashboards read have etcd's types, labels and buckets", async () => {
    const { leader } = await running.settled()
    const { body } = await ask(`http://127.0.0.1:${leader.clientPort}/metrics`)
    const series = Object.keys(await scrape(leader))
    for (const [type, list] of Object.entries(READ)) {
      for (const [name, ...labels] of list.split(/,\s+/).map((one) => one.split(' '))) {
        expect(body).toContain(`# TYPE ${name} ${type}\n`)
        const sampled = type === 'histogram' ? `${name}_bucket` : name
        const first = series.find((one) => one.split('{')[0] === sampled)
        expect(first?.match(/\w+(?=="|\{|$)/g)).toEqual([sampled, ...labels])
      }
    }
    for (const [name, least, count] of [
      ['etcd_network_peer_round_trip_time_seconds', 0.0001, 16],
      ['etcd_disk_wal_fsync_duration_seconds', 0.001, 14],
      ['etcd_disk_backend_commit_duration_seconds', 0.001, 14],
    ] as const) {
      const buckets = series.filter((one) => one.startsWith(`${name}_bucket`))
      const bounds = new Set(buckets.map((one) => /le="(.*?)"/.exec(one)![1]))
      const doubling = Array.from({ length: count }, (_, i) => String(least * 2 ** i))
      expect([...bounds]).toEqual([...doubling, '+Inf'])
    }
    for (const method of ['Cluster/MemberPromote', 'Auth/UserAdd', 'Maintenance/Defragment']) {
      const [service, name] = method.split('/')
      const labels = `grpc_method="${name}",grpc_service="etcdserverpb.${service}",grpc_type="unary"`
      const codes = series.filter(
        (one) => one.startsWith('grpc_server_handled_total') && one.includes(labels),
      )
      expect(codes).toHaveLength(17)
    }
  })

  test('watchers, alarms and the log are counted', async () => {
    const { leader } = await running.settled()
    const watchers = 'etcd_debugging_mvcc_watcher_total'
    const before = (await scrape(leader))[watchers]!
    const url = `http://127.0.0.1:${leader.clientPort}/v3`
    const body = '{"create_request":{"key":"YQ=="}}'
    const watch = await fetch(`${url}/watch`, { method: 'POST', body })
    expect(await reaches(leader, watchers, before + 1)).toBe(before + 1)
    await running.client(leader).put({ key: 'a' })
    await reaches(leader, 'etcd_debugging_mvcc_events_total', 1)
    expect(await scrape(leader)).toMatchObject({
      etcd_debugging_mvcc_watch_stream_total: 1,
      etcd_debugging_mvcc_slow_watcher_total: 0,
    })
    await watch.body!.cancel()
    const id = await idOf(leader)
    const alarm = (action: string) => {
      const request = { action, alarm: 'NOSPACE', memberID: String(BigInt(`0x${id}`)) }
      return ask(`${url}/maintenance/alarm`, { method: 'POST', body: JSON.stringify(request) })
    }
    await alarm('ACTIVATE')
    await reaches(leader, `etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="${id}"}`, 1)
    await alarm('DEACTIVATE')
    await reaches(leader, 'etcd_disk_wal_write_bytes_total', 1_000_000)
  })

  test('operations on keys and leases are counted', async () => {
    const { leader } = await running.settled()
    const key = { key: 'Yg==' }
    const before = await scrape(leader)
    for (const [path, request] of Object.entries({
      'kv/put': key,
      'kv/range': key,
      'kv/txn': { success: [{ request_put: key }, { request_range: key }] },
      'kv/deleterange': key,
      'lease/grant': { ID: 5, TTL: 600 },
      'lease/keepalive': { ID: 5 },
      'lease/revoke': { ID: 5 },
    })) {
      await ask(`http://127.0.0.1:${leader.clientPort}/v3/${path}`, {
        method: 'POST',
        body: JSON.stringify(request),
      })
    }
    const after = await scrape(leader)
    const added = (name: string) => after[`etcd_${name}_total`]! - before[`etcd_${name}_total`]!
    expect(['put', 'range', 'delete', 'txn'].map((type) => added(`mvcc_${type}`))).toEqual([
      2, 2, 1, 1,
    ])
    for (const event of ['granted', 'renewed', 'revoked'])
      expect(added(`debugging_lease_${event}`)).toBe(1)
  })

  test('a member without its peers counts failed messages and writes, and has no leader', async () => {
    const { leader, followers } = await running.settled()
    const unsent = `etcd_network_peer_sent_failures_total{To="${await idOf(followers[0]!)}"}`
    const failed = 'etcd_server_proposals_failed_total'
    const link = `{Local="${await idOf(leader)}",Remote="${await idOf(followers[0]!)}"}`
    await reaches(leader, `etcd_network_active_peers${link}`, 1)
    const before = await scrape(leader)
    await Promise.all(followers.map((member) => running.cluster.kill(member)))
    await refusalOf(running.client(leader).put({ key: 'a' }, { 'grpc-timeout': '1S' }))
    expect(await reaches(leader, failed, before[failed]! + 1)).toBe(before[failed]! + 1)
    await reaches(leader, unsent, (before[unsent] ?? 0) + 1)
    const isAlone = async () => (await scrape(leader))['etcd_server_has_leader'] === 0 || undefined
    await eventually('no leader', isAlone, { everyMs: 100 })
    await reaches(leader, `etcd_network_disconnected_peers_total${link}`, 1)
    expect((await scrape(leader))[`etcd_network_active_peers${link}`]).toBe(0)
    await ask(`http://127.0.0.1:${leader.clientPort}/health`)
    expect((await scrape(leader))['etcd_server_health_failures']).toBe(1)
  })
})
