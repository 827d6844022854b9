// `raftbase finalize`.

import { type Printed, runClientCommand } from '../client/command.ts'
import type { ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import type { Command } from '../command.ts'
import { readEpoch } from './membership.ts'

/** Returns the exit code. */
export function runFinalize(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({ command, argv, read: readEpoch, run: finalize })
}

/** This is idempotent, because the level never falls. */
async function finalize(
  cluster: ClusterClient,
  { expectedEpoch }: { readonly expectedEpoch: number | undefined },
): Promise<Printed> {
  const change = { method: 'POST', path: '/cluster/finalize', body: {}, expectedEpoch } as const
  const response = await cluster.change(change)
  return { json: response, text: `feature level ${String(response['featureLevel'])}\n` }
}
