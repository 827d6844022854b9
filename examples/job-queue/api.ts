// The HTTP API. Every instance serves every request, and reads see all acknowledged writes.

import Fastify, { type FastifyInstance } from 'fastify'
import { RaftbaseError } from 'raftbase'
import type { JobOptions, Queue } from './queue.ts'

const HOUR_MS = 3_600_000
const JOB_OPTIONS = {
  type: 'object',
  additionalProperties: false,
  properties: {
    payload: { type: 'object', default: {} },
    delayMs: { type: 'integer', minimum: 0, maximum: 7 * 24 * HOUR_MS, default: 0 },
    attemptsMax: { type: 'integer', minimum: 1, maximum: 100, default: 5 },
    backoffMs: { type: 'integer', minimum: 0, maximum: HOUR_MS, default: 1000 },
  },
}

type Route = { Params: { id: string }; Body: JobOptions }

export function createApi(queue: Queue): FastifyInstance {
  const api = Fastify({ bodyLimit: 4096, ajv: { customOptions: { removeAdditional: false } } })
  api.setErrorHandler((error, _request, reply) => {
    if (error instanceof RaftbaseError) reply.code(error.code === 'INVALID_ARGUMENT' ? 400 : 503)
    throw error
  })

  // The client chooses the id, so it can safely repeat a request whose response was lost.
  api.put<Route>('/jobs/:id(.+)', { schema: { body: JOB_OPTIONS } }, async ({ params, body }) => {
    const job = await queue.propose({ type: 'add', id: params.id, options: body })
    return job ?? refuse(429, 'the queue is full: try again later, or delete dead jobs')
  })
  api.get<Route>('/jobs/:id(.+)', async ({ params: { id } }) => {
    return (await queue.read(({ jobs }) => jobs.get(id))) ?? refuse(404, 'no such job')
  })
  api.get('/dead', () => queue.read(({ lists }) => [...lists.dead].slice(0, 100)))
  api.post<Route>('/dead/:id/retry', async ({ params: { id } }) => {
    return (await queue.propose({ type: 'retry', id })) ?? refuse(404, 'no such dead job')
  })
  api.delete<Route>('/dead/:id', async ({ params: { id } }) => {
    return (await queue.propose({ type: 'delete', id })) ?? refuse(404, 'no such dead job')
  })
  api.get('/stats', () =>
    queue.read(({ lists, claims, completions }) => {
      const sizes = Object.entries(lists).map(([status, { size }]) => [status, size])
      return { ...Object.fromEntries(sizes), claims, completions }
    }),
  )
  return api
}

function refuse(statusCode: number, message: string): never {
  throw Object.assign(new Error(message), { statusCode })
}
