// Small examples for each rule: one that violates it and, where the rule could give false
// positives, one that must pass.

const HEADER = '// What this file owns, promises and leaves to others.\n'

export interface Fixture {
  /** A prefix of the rule's name. */
  readonly rule: string
  readonly shows: string
  readonly files: Readonly<Record<string, string>>
  /** Substrings of the one expected violation. Empty if the example must pass. */
  readonly violation: readonly string[]
}

export const FIXTURES: readonly Fixture[] = [
  {
    rule: 'member/src has layers',
    shows: 'the store that imports the server',
    files: { 'member/src/store/a.ts': "import type { B } from '../server/b.ts'" },
    violation: ['member/src/store/a.ts:1', 'higher layer'],
  },
  {
    rule: 'member/src has layers',
    shows: 'a loose file',
    files: { 'member/src/a.ts': '' },
    violation: ['belongs to no layer'],
  },
  {
    rule: 'lib/ holds only',
    shows: 'a file that only the member uses',
    files: { 'lib/a.ts': '', 'member/src/main.ts': "import '../../lib/a.ts'" },
    violation: ['lib/a.ts: operator/ does not use it'],
  },
  {
    rule: 'a module imports only',
    shows: 'the core that imports a node: module',
    files: { 'member/src/store/raft/log.ts': "import { Buffer } from 'node:buffer'" },
    violation: [
      'member/src/store/raft/log.ts:1',
      'nothing from outside the repository',
      "'node:buffer'",
    ],
  },
  {
    rule: 'a module imports only',
    shows: 'the core that imports a codec',
    files: { 'member/src/store/raft/log.ts': "\nimport { Writer } from '../../wire/writer.ts'" },
    violation: ['member/src/store/raft/log.ts:2', 'may not import member/src/wire/writer.ts'],
  },
  {
    rule: 'a module imports only',
    shows: 'the core that imports a real source of randomness',
    files: {
      'member/src/store/raft/raft.ts': "import { SeededPrng } from '../../../../lib/prng.ts'",
    },
    violation: ['types of lib/prng.ts {Prng}', 'values {SeededPrng}'],
  },
  {
    rule: 'a module imports only',
    shows: 'the core that imports the Prng type and assertions',
    files: {
      'member/src/store/raft/raft.ts':
        "import type { Prng } from '../../../../lib/prng.ts'\nimport { invariant } from '../../../../lib/assert.ts'",
    },
    violation: [],
  },
  {
    rule: 'a module imports only',
    shows: 'a front end that reads the store directly',
    files: { 'member/src/server/rest/kv.ts': "import { Store } from '../../store/mvcc/store.ts'" },
    violation: ['member/src/server/rest/ may not import member/src/store/mvcc/store.ts'],
  },
  {
    rule: 'a module imports only',
    shows: 'the controller that talks to the API server other than through the interface',
    files: {
      'operator/src/controller/informer.ts': "import { KubeClient } from '../kube/client.ts'",
    },
    violation: ['operator/src/controller/ may not import operator/src/kube/client.ts'],
  },
  {
    rule: 'a module imports only',
    shows: 'a reconcile that makes its own requests',
    files: { 'operator/src/reconcile/execute.ts': "import { request } from 'node:https'" },
    violation: ['operator/src/reconcile/', 'nothing from outside the repository', "'node:https'"],
  },
  {
    rule: 'a module imports only',
    shows: "the operator that imports the member's internals",
    files: {
      'operator/src/main.ts': "const wal = await import('../../member/src/store/wal/wal.ts')",
    },
    violation: ['operator/src/ may not import member/src/store/wal/wal.ts'],
  },
  {
    rule: 'a module imports only',
    shows: 'lib that imports one of its users',
    files: {
      'lib/config.ts': "export type { MemberConfig } from '../member/src/config/config.ts'",
    },
    violation: ['lib/ may not import member/src/config/config.ts'],
  },
  {
    rule: 'another module is imported',
    shows: 'an internal file of another module',
    files: { 'member/src/store/node/driver.ts': "import { Segment } from '../wal/segment.ts'" },
    violation: ['member/src/store/wal/segment.ts is internal', 'wal.ts'],
  },
  {
    rule: 'another module is imported',
    shows: 'the composition root that imports such a file',
    files: {
      'member/src/server/boot/server.ts': "import { Segment } from '../../store/wal/segment.ts'",
    },
    violation: [],
  },
  {
    rule: 'a package is imported',
    shows: 'the logging library beside lib/telemetry/logger.ts',
    files: { 'member/src/store/node/driver.ts': "import pino from 'pino'" },
    violation: ["'pino' is imported in lib/telemetry/logger.ts only"],
  },
  {
    rule: 'a package is imported',
    shows: 'the Kubernetes client outside its one folder',
    files: {
      'operator/src/reconcile/plan.ts': "import type { V1Pod } from '@kubernetes/client-node'",
    },
    violation: ["'@kubernetes/client-node' is imported in operator/src/kube/ only"],
  },
  {
    rule: 'a package is imported',
    shows: 'the HTTP framework beside rest/',
    files: { 'member/src/server/boot/server.ts': "import { fastify } from 'fastify'" },
    violation: [
      "'fastify' is imported in member/src/server/rest/, member/src/sdk/adapters/fastify.ts only",
    ],
  },
  {
    rule: 'time, randomness',
    shows: 'a clock read in the driver',
    files: { 'member/src/store/node/ticker.ts': 'const now = Date.now()' },
    violation: ['member/src/store/node/ticker.ts:1', 'Date.now reaches time', 'lib/clock.ts'],
  },
  {
    rule: 'time, randomness',
    shows: 'the current date, asked for without an argument',
    files: { 'lib/a.ts': 'const given = new Date(ms)\nconst now = new Date()' },
    violation: ['lib/a.ts:2', 'new Date reaches time'],
  },
  {
    rule: 'time, randomness',
    shows: 'a timer in the REST API',
    files: { 'member/src/server/rest/app.ts': 'setTimeout(() => undefined, 5)' },
    violation: ['setTimeout reaches time'],
  },
  {
    rule: 'time, randomness',
    shows: 'a timer hidden in an abort signal',
    files: { 'member/src/server/rest/app.ts': 'const signal = AbortSignal.timeout(5)' },
    violation: ['AbortSignal.timeout reaches time'],
  },
  {
    rule: 'time, randomness',
    shows: 'a random number',
    files: { 'member/src/store/transport/backoff.ts': 'const jitter = Math.random()' },
    violation: ['Math.random reaches randomness'],
  },
  {
    rule: 'time, randomness',
    shows: 'a file opened past the FileSystem',
    files: { 'member/src/store/wal/segment.ts': "import { open } from 'node:fs/promises'" },
    violation: ["'node:fs/promises' reaches the disk", 'member/src/store/wal/disk.ts'],
  },
  {
    rule: 'time, randomness',
    shows: 'a socket in the driver',
    files: { 'member/src/store/node/driver.ts': "import { connect } from 'node:net'" },
    violation: ["'node:net' reaches the network"],
  },
  {
    rule: 'time, randomness',
    shows: 'an exit from within the log',
    files: { 'member/src/store/wal/wal.ts': 'process.exit(1)' },
    violation: ['process reaches the process'],
  },
  {
    rule: 'time, randomness',
    shows: 'a line on the console',
    files: { 'member/src/server/boot/server.ts': "console.log('hello')" },
    violation: ['console. reaches the console'],
  },
  {
    rule: 'time, randomness',
    shows: 'the same words in comments, strings, patterns, templates and property names',
    files: {
      'member/src/store/node/ticker.ts': [
        '// Date.now() and Math.random() are not used here.',
        "const a = 'setTimeout(x)' + `Math.random() ${b} Date`",
        'const c = /Date.now\\(\\)/.test(a) ? { Date: 1 } : socket.setTimeout(5)',
      ].join('\n'),
    },
    violation: [],
  },
  {
    rule: 'time, randomness',
    shows: 'code inside a template literal',
    files: { 'member/src/store/node/ticker.ts': 'const a = `${{ b: `${Date.now()}` }.b} ok`' },
    violation: ['Date.now reaches time'],
  },
  {
    rule: 'the core knows neither',
    shows: 'an async function in the core',
    files: { 'member/src/store/raft/raft.ts': 'export async function step() {}' },
    violation: ['async in a module without async and time'],
  },
  {
    rule: 'a relative import',
    shows: 'an import without extension',
    files: { 'lib/a.ts': "import { b } from './b'" },
    violation: ["lib/a.ts:1: './b' does not end in .ts"],
  },
  {
    rule: 'no file is a barrel',
    shows: 'a re-export of what another module declares',
    files: { 'member/src/store/node/a.ts': "export * from '../raft/ready.ts'\nexport const c = 1" },
    violation: ["member/src/store/node/a.ts:1: re-exports '../raft/ready.ts' of another module"],
  },
  {
    rule: 'no file is a barrel',
    shows: 'a file of re-exports only',
    files: { 'lib/a.ts': "export { b } from './b.ts'\nexport type { C } from './c.ts'" },
    violation: ['lib/a.ts: declares nothing, only re-exports'],
  },
  {
    rule: 'no file is a barrel',
    shows: 'a façade that passes on a part of its own',
    files: {
      'member/src/wire/raft-codec.ts': "export { b } from './b.ts'\nexport function c() {}",
    },
    violation: [],
  },
  {
    rule: 'no file is a barrel',
    shows: 'a file named index.ts',
    files: { 'member/src/store/wal/index.ts': 'export const a = 1' },
    violation: ['member/src/store/wal/index.ts: named index.ts'],
  },
  {
    rule: 'no file is a barrel',
    shows: 'what programs import',
    files: { 'member/src/sdk/index.ts': "export { A } from '../../../lib/a.ts'" },
    violation: [],
  },
  {
    rule: 'no module keeps state',
    shows: 'a variable of the module',
    files: { 'lib/a.ts': 'export const limit = 5\nlet count = 0' },
    violation: ["lib/a.ts:2: 'let count' is state"],
  },
  {
    rule: 'no module keeps state',
    shows: 'an empty collection that can only be meant to fill up',
    files: { 'lib/a.ts': 'const cache = new Map<string, number>()' },
    violation: ["lib/a.ts:1: 'const cache = new Map<string, number>()' is state"],
  },
  {
    rule: 'no module keeps state',
    shows: 'a constant for nothing and a table with its content',
    files: {
      'lib/a.ts':
        "const NONE: readonly string[] = []\nconst NAMES = new Map([['a', 1]])\nconst ALL = ['a']",
    },
    violation: [],
  },
  {
    rule: 'a file opens with a comment',
    shows: 'a file that opens with code',
    files: { 'lib/a.ts': 'export const a = 1' },
    violation: ["lib/a.ts:1: opens with 'export const a = 1'"],
  },
  {
    rule: 'a file opens with a comment',
    shows: 'a script whose comment follows its interpreter line',
    files: { 'lib/a.ts': `#!/usr/bin/env node\n${HEADER}` },
    violation: [],
  },
]
