// The parts of `make test-nightly` that are one run of vitest. Each project is named like its part.
// A part must end within an hour on two cores. Of each group of parts, the last takes the files that the others leave.

import { defineConfig } from 'vitest/config'
import { SAME_AT_NIGHT } from './test/support/nightly-variants.ts'
import { QUICK_FLAGS } from './test/support/quick-node.ts'
import { resultReporters } from './test/support/reporters.ts'
import {
  ALL,
  CLIENTS,
  CRASH_POINTS,
  E2E,
  ETCD_API,
  FAULTS,
  GLOBAL_SETUP,
  NIGHTLY,
  PACKAGE,
  project,
  VERIFY,
} from './test/support/tiers.ts'

const FAILPOINTS = ['test/system/faults/{exits,segments.nightly}.test.ts']
const MEMORY = [
  'test/system/faults/{memory,memory-limit,client-memory,restore-memory}.nightly.test.ts',
]
const APPLICATION = ['test/system/faults/application-day.nightly.test.ts']
const SOAK = ['test/system/faults/soak.nightly.test.ts']
const OUTAGES = [
  'test/system/faults/{disk,everything,processes}.test.ts',
  'test/system/faults/{frozen-member,links,probes,slow-disk}.nightly.test.ts',
]
const LOAD = [
  'test/system/faults/{bulk,kubernetes}.test.ts',
  'test/system/faults/{bullmq,busy,catch-up,connections,machines}.nightly.test.ts',
  'test/system/faults/{many-clients,overload,recovery,slow-clients,strangers}.nightly.test.ts',
]
const STORED_DATA = [
  'test/system/faults/{*upgrade,released-data,restore}.test.ts',
  'test/system/faults/{archive,mixed-comparison}.nightly.test.ts',
]
const CRASHES_IN_READS = ['test/operator/crash/{edits,read-faults}.test.ts']
const CRASHES_IN_SECURITY = ['test/operator/crash/{auth,certificates,users}.test.ts']
const CRASHES_IN_PEER_TLS = ['test/operator/crash/peer-tls*.test.ts']
const CRASHES_IN_VOLUMES = ['test/operator/crash/{day-two,nodes}.test.ts']
const H2SPEC = ['test/system/h2spec/*.test.ts']
const HOSTS = ['test/system/package/*.nightly.test.ts']
const GUIDES = ['test/e2e/guides/*.test.ts']
const RELEASE = ['test/e2e/release/*.test.ts']
const MUTANTS = [
  'test/system/sim/mutants.nightly.test.ts',
  'test/member/client/mutants.nightly.test.ts',
  'test/operator/mutants.nightly.test.ts',
]
const LIBRARY = ['test/{member/sdk,system/bullmq,examples}/**/*.test.ts']
const SERVER = ['test/member/{server,tools}/**/*.test.ts']
const OPERATOR = ['test/{operator,charts}/**/*.test.ts']
const OUTSIDE_LATENCY = [
  ...[FAULTS, CRASH_POINTS, MUTANTS, CLIENTS, H2SPEC, PACKAGE, VERIFY, E2E].flat(),
  ...SAME_AT_NIGHT,
]

const env = { RAFTBASE_TEST_TIER: 'nightly' }
/** A test that asserts a latency runs alone. */
const timed = { env, maxWorkers: 1 }
const simulated = { env, execArgv: QUICK_FLAGS, maxWorkers: '100%' }

export default defineConfig({
  test: {
    ...resultReporters(),
    globalSetup: GLOBAL_SETUP,
    projects: [
      project('faults-outages', { ...timed, include: OUTAGES }),
      project('faults-load', { ...timed, include: LOAD }),
      project('faults-data', { ...timed, include: STORED_DATA }),
      project('faults-members', {
        ...timed,
        include: FAULTS,
        exclude: [OUTAGES, LOAD, STORED_DATA, FAILPOINTS, MEMORY, APPLICATION, SOAK].flat(),
      }),
      project('failpoints', { ...timed, include: FAILPOINTS }),
      project('memory', { ...timed, include: MEMORY }),
      project('application', { ...timed, include: APPLICATION }),
      project('soak', { ...timed, include: SOAK }),
      project('crash-points-reads', { ...simulated, include: CRASHES_IN_READS }),
      project('crash-points-security', { ...simulated, include: CRASHES_IN_SECURITY }),
      project('crash-points-peer-tls', { ...simulated, include: CRASHES_IN_PEER_TLS }),
      project('crash-points-volumes', { ...simulated, include: CRASHES_IN_VOLUMES }),
      project('crash-points-operations', {
        ...simulated,
        include: CRASH_POINTS,
        exclude: [
          CRASHES_IN_READS,
          CRASHES_IN_SECURITY,
          CRASHES_IN_PEER_TLS,
          CRASHES_IN_VOLUMES,
        ].flat(),
      }),
      project('mutants', { env, include: MUTANTS }),
      project('clients', { ...timed, include: CLIENTS }),
      project('h2spec', { ...timed, include: H2SPEC }),
      project('hosts', { env, include: HOSTS }),
      project('guides', { env, maxWorkers: 1, include: GUIDES }),
      project('release', { env, include: RELEASE }),
      project('latency-library', { ...timed, include: LIBRARY, exclude: OUTSIDE_LATENCY }),
      project('latency-server', { ...timed, include: SERVER, exclude: OUTSIDE_LATENCY }),
      project('latency-operator', { ...timed, include: OPERATOR, exclude: OUTSIDE_LATENCY }),
      project('latency-core', {
        ...timed,
        include: ALL,
        exclude: [...LIBRARY, ...SERVER, ...OPERATOR, ...OUTSIDE_LATENCY],
      }),
      project('etcd', {
        env: { RAFTBASE_TEST_SYSTEM: 'etcd' },
        include: [...ETCD_API, 'test/member/tools/etcd-command/*.process.test.ts'],
      }),
      project('node-http2', {
        env: { RAFTBASE_TEST_FLAGS: '-client-http2=node' },
        include: [...ETCD_API, ...CLIENTS],
        exclude: NIGHTLY,
      }),
    ],
  },
})
