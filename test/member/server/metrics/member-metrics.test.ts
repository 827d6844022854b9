// Tests the metrics of the layers below the front ends. Each value appears under its own name, in
// the unit that the name states.

import { expect, test } from 'vitest'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import { NodeMetrics } from '../../../../member/src/server/metrics/member-metrics.ts'
import type { NodeStatus } from '../../../../member/src/store/node/types.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

const USAGE = { keyCount: 15, usedBytes: 16, limitBytes: 17, evictedCount: 18 }

function scene(changed: Partial<NodeStatus>) {
  const registry = new Registry()
  const metrics = new NodeMetrics(registry)
  const status: NodeStatus = { ...new MemoryMemberNode().status(), ...changed }
  const admission = { running: 21, runningMax: 22, waiting: 23, refused: 24 }
  metrics.observe({ status: () => status, pendingCount: 20, admission })
  const scrape = async (): Promise<Record<string, number>> => {
    const lines = (await registry.render()).split('\n')
    const series = lines.filter((line) => /^[a-z]/.test(line)).map((line) => line.split(' '))
    return Object.fromEntries(series.map(([name, value]) => [name!, Number(value)]))
  }
  return { metrics, shown: scrape }
}

test("a scrape reports the values of the member's status", async () => {
  const { shown: scrape } = scene({
    term: 1,
    committed: 2,
    lastIndex: 3,
    persistedIndex: 4,
    snapshotIndex: 5,
    applied: 6,
    revision: 7,
    compactRevision: 8,
    keyCount: 9,
    stateBytes: 10,
    reservedBytes: 64,
    quotaBytes: 11,
    quotaUsedBytes: 12,
    disposable: { cache: USAGE, counter: { ...USAGE, keyCount: 19 }, message: USAGE },
    disk: { sizeBytes: 14, freeBytes: 13 },
    alarms: ['NOSPACE'],
    isSlow: true,
    role: 'follower',
  })
  expect(await scrape()).toMatchObject({
    raftbase_raft_current_term: 1,
    raftbase_raft_committed_index: 2,
    raftbase_raft_last_index: 3,
    raftbase_wal_persisted_index: 4,
    raftbase_wal_snapshot_index: 5,
    raftbase_apply_applied_index: 6,
    raftbase_mvcc_current_revision: 7,
    raftbase_mvcc_compact_revision: 8,
    raftbase_mvcc_live_keys: 9,
    raftbase_mvcc_state_bytes: 10,
    raftbase_mvcc_reserved_bytes: 64,
    raftbase_node_quota_bytes: 11,
    raftbase_node_quota_used_bytes: 12,
    'raftbase_mvcc_disposable_keys{class="cache"}': 15,
    'raftbase_mvcc_disposable_used_bytes{class="cache"}': 16,
    'raftbase_mvcc_disposable_limit_bytes{class="cache"}': 17,
    'raftbase_mvcc_evicted_keys_total{class="cache"}': 18,
    'raftbase_mvcc_disposable_keys{class="counter"}': 19,
    raftbase_node_disk_free_bytes: 13,
    raftbase_node_disk_size_bytes: 14,
    raftbase_node_no_space_bool: 1,
    raftbase_node_slow_bool: 1,
    raftbase_raft_is_leader_bool: 0,
    raftbase_raft_has_leader_bool: 1,
    raftbase_transport_connected_peers: 1,
    raftbase_node_pending_requests: 20,
    raftbase_admission_running_requests: 21,
    raftbase_admission_running_max_requests: 22,
    raftbase_admission_waiting_requests: 23,
    raftbase_admission_refused_requests_total: 24,
  })
})

test('unknown and unlimited values are omitted rather than reported as 0', async () => {
  const { shown: scrape } = scene({ isLogRead: false, quotaBytes: undefined, disk: undefined })
  const names = Object.keys(await scrape())
  expect(names.filter((name) => /quota|disk_(size|free)/.test(name))).toEqual([])
})

test('events are counted, and durations are in seconds', async () => {
  const { metrics, shown: scrape } = scene({})
  metrics.fsynced(50, 1000)
  metrics.fsynced(150, 2000)
  metrics.applied(3)
  metrics.leaderChanged()
  const { transport } = metrics
  transport.sent(2, 20)
  transport.received(3, 30)
  transport.dropped('queueFull')
  transport.refused('CLUSTER_MISMATCH')
  transport.peerDown()
  expect(await scrape()).toMatchObject({
    raftbase_wal_flush_seconds_sum: 0.2,
    raftbase_wal_flush_seconds_count: 2,
    raftbase_wal_written_bytes_total: 3000,
    raftbase_apply_entries_total: 3,
    raftbase_raft_leader_changes_total: 1,
    raftbase_transport_sent_messages_total: 2,
    raftbase_transport_sent_bytes_total: 20,
    raftbase_transport_received_messages_total: 3,
    raftbase_transport_received_bytes_total: 30,
    'raftbase_transport_dropped_messages_total{reason="queueFull"}': 1,
    'raftbase_transport_refused_connections_total{code="CLUSTER_MISMATCH"}': 1,
    raftbase_transport_lost_peers_total: 1,
  })
})
