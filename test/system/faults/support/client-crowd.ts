// A process with many clients that share a machine and a topic. It carries out each Order that its
// parent sends, and answers with the result.

import { hasCode } from '../../../../lib/errors.ts'
import {
  type ConnectOptions,
  type MachineDefinition,
  openCluster,
} from '../../../../member/src/sdk/index.ts'

export type Order =
  | { readonly type: 'open'; readonly count: number; readonly options: ConnectOptions }
  /** Each of the first `clients` makes this call `times` times, one after another. */
  | { readonly type: 'propose' | 'publish'; readonly clients: number; readonly times: number }
  | { readonly type: 'setTimer' | 'look' }

export interface View {
  readonly sum: number
  readonly messages: readonly string[]
}

const TOPIC = 'news'
const CALL = { timeoutMs: 60_000 }
const COUNTER: MachineDefinition<{ sum: number }, 'add' | 'addLater', number> = {
  name: 'counter',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply(state, command, _version, { setTimer }) {
    if (command === 'add') state.sum++
    else setTimer('later', 1000, 'add')
    return state.sum
  },
}

async function open(options: ConnectOptions) {
  const cluster = await openCluster(options)
  const counter = await cluster.machine(COUNTER, CALL)
  const messages: string[] = []
  const subscription = cluster.subscribe(TOPIC)
  await subscription.started
  // A failure of the subscription ends the process, which fails the test.
  void (async () => {
    for await (const { value } of subscription) messages.push(value)
  })()
  return { cluster, counter, messages }
}

type Client = Awaited<ReturnType<typeof open>>
const clients: Client[] = []

/** Returns the message, unless its outcome is unknown. */
async function publish({ cluster }: Client): Promise<string | undefined> {
  const message = crypto.randomUUID()
  try {
    await cluster.publish(TOPIC, message, CALL)
    return message
  } catch (error) {
    if (hasCode(error, 'OUTCOME_UNKNOWN')) return undefined
    throw error
  }
}

async function carryOut(order: Order): Promise<readonly unknown[]> {
  switch (order.type) {
    case 'open':
      clients.push(
        ...(await Promise.all(Array.from({ length: order.count }, () => open(order.options)))),
      )
      return []
    case 'setTimer':
      return [await clients[0]!.counter.propose('addLater', CALL)]
    case 'look':
      return Promise.all(
        clients.map(async ({ counter, messages }): Promise<View> => {
          return { sum: await counter.read(({ sum }) => sum, CALL), messages }
        }),
      )
    default: {
      const results: unknown[] = []
      const repeat = async (client: Client): Promise<void> => {
        for (let i = 0; i < order.times; i++) {
          const call =
            order.type === 'publish' ? publish(client) : client.counter.propose('add', CALL)
          results.push(await call)
        }
      }
      await Promise.all(clients.slice(0, order.clients).map(repeat))
      return results.filter((result) => result !== undefined)
    }
  }
}

process.on(
  'message',
  (order: Order) => void carryOut(order).then((result) => process.send!(result)),
)
process.on('disconnect', () => process.exit())
