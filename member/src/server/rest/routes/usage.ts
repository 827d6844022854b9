// /v1/usage lists the largest and the busiest prefixes. It is needed most when the cluster is full
// or overloaded, so it needs no quorum and bypasses admission control. The queue of costly reads
// bounds its work instead.

import { Buffer } from 'node:buffer'
import { Type } from 'typebox'
import { defined } from '../../../../../lib/defined.ts'
import type { LoadOfPeers } from '../../console/peer-load.ts'
import { busiestPrefixes, largestPrefixes } from '../../../store/node/usage/usage.ts'
import { mustBeAllowed } from '../auth-hooks.ts'
import { positiveInteger, type Usage } from '../../../wire/rest-contract.ts'
import type { Services, TypedApp } from '../plugin.ts'
import { malformed } from '../target.ts'
import { json, problems, query, timeout } from './schemas.ts'

const LIMIT_DEFAULT = 15
const LIMIT_MAX = 100

const GET_USAGE = {
  operationId: 'getUsage',
  summary: 'The largest and the busiest prefixes',
  querystring: query({
    prefix: Type.String({ description: 'Only keys that begin with this are counted.' }),
    prefixBase64: Type.String({
      pattern: '^[A-Za-z0-9+/]*={0,2}$',
      description: 'This replaces a `prefix` that is not UTF-8.',
      'x-accepted': 'base64',
    }),
    limit: Type.Integer({
      ...positiveInteger('The maximum number of rows in each list.', LIMIT_MAX),
      default: LIMIT_DEFAULT,
    }),
    timeout,
  }),
  response: { 200: json('Usage', 'The usage report, which needs no quorum.'), ...problems(500) },
}

export async function usageRoutes(app: TypedApp, { node, view }: Services): Promise<void> {
  app.get('/v1/usage', { schema: GET_USAGE }, async (request): Promise<Usage> => {
    const { prefix: text, prefixBase64, limit = LIMIT_DEFAULT } = request.query
    if (text !== undefined && prefixBase64 !== undefined) {
      throw malformed('prefixBase64', 'either prefix or prefixBase64')
    }
    const prefix =
      text === undefined ? Buffer.from(prefixBase64 ?? '', 'base64') : Buffer.from(text)
    const { requests, stateMachine, memberId } = node.mustServe()
    const options = request.callOptions()
    const rankLoad = async () => {
      const peers: LoadOfPeers = (await view?.loadOfPeers()) ?? new Map()
      // The samples are copied only once the work has its turn.
      function* rank() {
        const samples = [requests.load.samples(), ...peers.values()].flat()
        return yield* busiestPrefixes(samples, { prefix, limit })
      }
      const missing = node.nodes().filter(({ id }) => id !== memberId && !peers.has(id))
      const missingMembers = missing.map(({ name, id }) => name || id)
      return { busiest: await requests.inSlices(rank(), options), missingMembers }
    }
    const [largest, load] = await Promise.all([
      requests.inSlices(largestPrefixes(stateMachine.store, { prefix, limit }), options),
      rankLoad(),
    ])
    mustBeAllowed(request)
    const { revision, quotaBytes, quotaUsedBytes } = node.status()
    return { revision, ...defined({ quotaBytes }), quotaUsedBytes, largest, ...load }
  })
}
