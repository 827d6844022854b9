// An application under test imports this in each of its processes, which instances.ts starts. The
// application starts its member with `settings`, and serves HTTP on `port` of the loopback address.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import type * as Raftbase from '../../../../../member/src/sdk/index.ts'

export interface InstanceArguments {
  /** The directory of the package's bundle. */
  readonly bundle: string
  readonly settings: Raftbase.MemberSettings
  readonly port: number
  /** Whatever the test passes to its application. */
  readonly given: unknown
}

const { bundle, settings, port, given } = JSON.parse(process.argv[2]!) as InstanceArguments

export { given, port, settings }

/** Loads an entry point from the bundle, which starts faster than the sources do. */
export function load(entry: string): unknown {
  return createRequire(import.meta.url)(join(bundle, `${entry}.cjs`))
}

export const raftbase = load('embed') as typeof Raftbase

// The instance ends with the test's process.
process.once('disconnect', () => process.exit(1))
process.channel?.unref()
