// The maintenance routes: compaction, and the download of a snapshot. Only the file's trailer shows
// that it is complete. An interrupted response lacks the trailer and HTTP's last chunk.

import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { Type } from 'typebox'
import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Account } from '../../../net/budget/account.ts'
import { slicesOf } from '../../../net/budget/sliced-writer.ts'
import type { SnapshotExport } from '../../../store/node/types.ts'
import { parseJsonBodies } from '../body.ts'
import { CompactionRequestSchema, type CompactionResult } from '../../../wire/rest-contract.ts'
import type { RestLimits } from '../limits.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { BINARY, consistency, content, json, problems, query, timeout } from './schemas.ts'

const GET_SNAPSHOT = {
  operationId: 'getSnapshot',
  summary: 'Download a snapshot for `raftbase snapshot restore`',
  querystring: query({ consistency, timeout }),
  response: {
    200: {
      ...content(
        'application/octet-stream',
        BINARY,
        'The snapshot file. A complete file ends with its SHA-256.',
      ),
      headers: {
        'Raftbase-Snapshot-Format': Type.Integer({
          description: 'The format version of the file.',
        }),
        'Raftbase-Cluster-Id': Type.String({ description: 'The id of the source cluster.' }),
        'Raftbase-Revision': Type.Integer({ description: 'The revision of the snapshot.' }),
        'Raftbase-Raft-Index': Type.Integer({
          description: 'The log index of the snapshot.',
        }),
        'Raftbase-Raft-Term': Type.Integer({
          description: 'The term of the log entry at that index.',
        }),
        'Raftbase-Member-Count': Type.Integer({
          description: 'Members of the cluster at that position, learners included.',
        }),
      },
    },
  },
}

const COMPACT = {
  operationId: 'compact',
  summary: 'Compact the history, so that earlier revisions can no longer be read',
  querystring: query({ timeout }),
  body: CompactionRequestSchema,
  response: {
    200: json(
      'CompactionResult',
      'The compaction applies to every member. Memory is freed in the background.',
    ),
    ...problems(410, 413, 500, 507),
  },
}

export async function maintenanceRoutes(app: TypedApp, services: Services): Promise<void> {
  const { node, limits, timers, log } = services
  parseJsonBodies(app, services)

  const download = { schema: GET_SNAPSHOT, exposeHeadRoute: false }
  app.get('/v1/snapshot', download, async (request, reply) => {
    const read = { consistency: request.query.consistency ?? 'linearizable' }
    const account = services.budget.accountOf(request.raw.socket)
    const snapshot = await node.mustServe().exportSnapshot(read, request.callOptions())
    try {
      await sendSnapshot(reply.hijack().raw, { account, snapshot, limits, timers })
    } catch (err) {
      log.warn({ err, route: request.routeOptions.url }, 'response aborted')
    }
  })

  app.post('/v1/compaction', { schema: COMPACT }, async (request): Promise<CompactionResult> => {
    const { revision } = await node.mustServe().compact(request.body, request.callOptions())
    return { compactRevision: request.body.revision, revision }
  })
}

interface Sending {
  readonly account?: Account
  readonly snapshot: SnapshotExport
  readonly limits: RestLimits
  readonly timers: Timers
}

/**
 * Resolves when the whole snapshot is written or the client has disconnected. Rejects with any
 * other error that interrupted the response.
 */
export async function sendSnapshot(response: ServerResponse, sending: Sending): Promise<void> {
  const { snapshot, limits, timers } = sending
  const ended = new AbortController()
  response.once('close', () => ended.abort(CLIENT_GONE))
  const total = timers.after(limits.snapshotMsMax, () => ended.abort(tooSlow()))
  try {
    if (response.destroyed) return
    response.writeHead(200, headersOf(snapshot))
    for await (const chunk of snapshot.chunks()) {
      ended.signal.throwIfAborted()
      for (const slice of slicesOf(chunk)) {
        const keepsUp = response.write(slice)
        sending.account?.wrote(slice.length, response)
        if (!keepsUp) await drained(response, ended.signal, sending)
      }
    }
    response.end()
  } catch (error) {
    response.destroy()
    if (ended.signal.reason === CLIENT_GONE) return
    throw ended.signal.aborted ? ended.signal.reason : error
  } finally {
    total.cancel()
    snapshot.release()
  }
}

const CLIENT_GONE = Symbol('the client has gone')

async function drained(
  response: ServerResponse,
  ended: AbortSignal,
  { limits, timers }: Sending,
): Promise<void> {
  const stalled = new AbortController()
  const timer = timers.after(limits.snapshotStallMs, () => stalled.abort())
  try {
    await once(response, 'drain', { signal: AbortSignal.any([ended, stalled.signal]) })
  } catch (error) {
    throw stalled.signal.aborted ? tooSlow() : error
  } finally {
    timer.cancel()
  }
}

function tooSlow(): RaftbaseError {
  return new RaftbaseError('TIMEOUT', 'client reads a snapshot too slowly')
}

function headersOf(snapshot: SnapshotExport): Record<string, string> {
  return {
    'content-type': 'application/octet-stream',
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    'raftbase-snapshot-format': String(snapshot.formatVersion),
    'raftbase-cluster-id': snapshot.clusterId,
    'raftbase-revision': String(snapshot.revision),
    'raftbase-raft-index': String(snapshot.index),
    'raftbase-raft-term': String(snapshot.term),
    'raftbase-member-count': String(snapshot.memberCount),
  }
}
