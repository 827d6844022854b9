// JSON responses must declare their length in bytes, because a client reads no more than that.

import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import {
  respondWithError,
  type Exchange,
  serveJson,
} from '../../../../member/src/server/client-url/json-call.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { routeOf } from '../../../../member/src/server/client-url/json-routes.ts'
import { status } from '../../../../member/src/net/grpc/status.ts'

const TEXT = 'é'

function serve(exchange: Exchange): void {
  serveJson(exchange, routeOf({ method: 'POST', path: '/v3/kv/range' })!, {
    accept: () => ({ needsMessage: true, message() {}, halfClosed() {}, ready() {}, closed() {} }),
    budget: new ByteBudget(),
    messageBytesMax: 1000,
    log: { error: () => undefined },
  })
}

test.each<[string, (exchange: Exchange) => void]>([
  ['that is no JSON', serve],
  ['that nothing serves', (exchange) => respondWithError(exchange, status('notFound', TEXT))],
])(
  'the response to a request %s has the right length with non-ASCII characters',
  async (_what, answerTo) => {
    const [body, response] = [new PassThrough(), new PassThrough()]
    const lengths: number[] = []
    const begin: Exchange['begin'] = (_status, headers) => {
      lengths.push(Number(headers['content-length']))
    }
    answerTo({ headers: {}, body, response, begin })
    body.end(`{"${TEXT}" 1}`)
    const sent = await buffer(response)
    expect(sent.toString()).toContain(TEXT)
    expect(lengths).toEqual([sent.length])
  },
)
