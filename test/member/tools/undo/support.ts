// Starts clusters to undo in, and runs an undo with a hook where the prompt would be.

import { Buffer } from 'node:buffer'
import { prefixEnd } from '../../../../lib/bytes.ts'
import { type UndoOptions, undo } from '../../../../member/src/tools/undo/undo.ts'
import { EtcdClient, text } from '../../../system/etcd-api/support/etcd-client.ts'
import { put, revisionOf } from '../../../system/etcd-api/support/operations.ts'
import { eventually } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { command } from '../cli/support.ts'

export type Site = Awaited<ReturnType<typeof startSite>>

function below(prefix: string) {
  return { key: prefix, rangeEnd: prefixEnd(Buffer.from(prefix)) }
}

export async function startSite(memberCount: number, flags: readonly string[] = []) {
  const cluster = await ProcessCluster.create(memberCount, flags)
  cluster.startAll()
  const { api, clientPort } = cluster.members[0]!
  const present = async () =>
    (await (await fetch(`${api}/v1/revision`)).json()) as { time: string; lineage?: string }
  await cluster.agreedLeader()
  const lineage = await eventually('a lineage', async () => (await present()).lineage)
  const url = `http://127.0.0.1:${clientPort}`
  const client = new EtcdClient(url)
  const tls = { ca: undefined, cert: undefined, key: undefined }
  const access = { endpoints: [api], timeoutMs: 30_000, tls, clientUrls: undefined }
  return {
    cluster,
    api,
    url,
    client,
    access,
    lineage,
    present,
    /** Creates keys and deletes them again. Returns the revision at which all were there. */
    async lose(prefix: string, count: number, { value = 'old', perTxn = 1 } = {}) {
      const puts = Array.from({ length: count }, (_, i) => put({ key: prefix + i, value }))
      for (let i = 0; i < count; i += perTxn)
        await client.txn({ success: puts.slice(i, i + perTxn) })
      const revision = await revisionOf(client)
      await client.delete(below(prefix))
      return revision
    },
    async values(prefix: string) {
      const { kvs } = await client.range(below(prefix))
      return Object.fromEntries(
        kvs.map(({ key, value }) => [
          Buffer.from(key).toString('latin1', prefix.length),
          text(value),
        ]),
      )
    },
    command: (prefix: string, to: number | string, ...more: string[]) =>
      command('undo', '--endpoints', api, `--prefix=${prefix}`, '--to', String(to), ...more),
    undo: (prefix: string, revision: number, options: Partial<UndoOptions> = {}) =>
      undo({
        access,
        prefix,
        to: () => ({ kind: 'revision', revision }),
        from: undefined,
        archive: undefined,
        timeline: undefined,
        bytesMax: Infinity,
        confirm: async () => true,
        signal: new AbortController().signal,
        warn: () => undefined,
        ...options,
      }),
    close: () => {
      client.close()
      return cluster.destroy()
    },
  }
}

/** Runs the last command that the output offers. It must need no quotes. */
export function runOffered(output: string, ...more: string[]) {
  const line = output.match(/(?<=^ {2}raftbase ).*/gm)!.at(-1)!
  return command(...line.split(' '), ...more)
}
