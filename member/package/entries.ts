// The entry points of the npm package. The bundle, the declarations, the reference and the tests of
// the package all follow this table, and package.json exports whatever the build writes from it.

export interface PackageEntry {
  /** The name that a program imports. */
  readonly name: string
  /** The source file, below member/src. */
  readonly source: string
}

export const ENTRIES: readonly PackageEntry[] = [
  { name: 'raftbase', source: 'sdk/index.ts' },
  { name: 'raftbase/bullmq', source: 'sdk/adapters/bullmq/bullmq.ts' },
  { name: 'raftbase/fastify', source: 'sdk/adapters/fastify.ts' },
  { name: 'raftbase/keyv', source: 'sdk/adapters/keyv/keyv.ts' },
  { name: 'raftbase/rate-limit', source: 'sdk/adapters/rate-limit/rate-limit.ts' },
  { name: 'raftbase/session', source: 'sdk/adapters/session/session.ts' },
  { name: 'raftbase/simulator', source: 'simulator/simulate-machine.ts' },
  { name: 'raftbase/socket.io', source: 'sdk/adapters/socket-io/socket-io.ts' },
  { name: 'raftbase/testing', source: 'sdk/testing/testing.ts' },
]

/** Returns the name of the entry's files in dist/bundle and dist/entries, without an extension. */
export function fileOf({ name }: PackageEntry): string {
  return name.split('/')[1] ?? 'embed'
}
