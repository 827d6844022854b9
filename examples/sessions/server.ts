// A web service whose sessions are shared by all instances, and expire half an hour after their
// last use. It connects to a running cluster, such as `npx raftbase dev`.

import { randomUUID } from 'node:crypto'
import Fastify from 'fastify'
import { connect } from 'raftbase'

const TTL_SECONDS = 30 * 60
const cluster = connect({
  endpoints: (process.env['ENDPOINTS'] ?? 'http://127.0.0.1:2379').split(','),
})
const app = Fastify()

app.post<{ Body: { user: string } }>('/sessions', async ({ body }, reply) => {
  const id = randomUUID()
  await cluster.kv.put(
    `sessions/${id}`,
    { user: body.user, visits: 0 },
    { ttlSeconds: TTL_SECONDS },
  )
  return reply.code(201).send({ id })
})

app.get<{ Params: { id: string } }>('/sessions/:id', async ({ params }, reply) => {
  const key = `sessions/${params.id}`
  // A browser sends several requests at once, and the transaction counts each of them.
  const session = await cluster.kv.transaction(async (transaction) => {
    const { value } = await transaction.get(key)
    if (value === undefined) return undefined
    const found = JSON.parse(value) as { user: string; visits: number }
    found.visits++
    transaction.put(key, found, { ttlSeconds: TTL_SECONDS })
    return found
  })
  return session ?? reply.code(404).send({ error: 'no such session' })
})

console.log(await app.listen({ port: Number(process.env['PORT'] ?? 3000) }))
