// A program that uses raftbase or Redis as the benchmark commands. It loads only the library that
// it needs.

import { messageOf, SpoiledRun, WrongResult } from '../../errors.ts'
import { closedLoop } from '../closed-loop.ts'
import type { Commands, Reply, Request, StoreSettings } from '../protocol.ts'
import { type Load, LOADS } from './loads.ts'
import { connectedStore, embeddedStore } from './raftbase-store.ts'
import type { Store } from './store.ts'

async function openStore(settings: StoreSettings): Promise<Store> {
  if (settings.type === 'embedded') return embeddedStore(process.argv.slice(2))
  if (settings.type === 'connect') return connectedStore(settings.url)
  return (await import('./redis-store.ts')).redisStore(settings)
}

let store: Store
let load: Load | undefined

const commands: Commands = {
  async open(settings) {
    store = await openStore(settings)
  },
  async prepare({ name, keyCount }) {
    await load?.close?.()
    load = undefined
    load = await LOADS[name](store, keyCount)
  },
  run: (seconds) => closedLoop(load!.call, { seconds }),
  check: () => load!.check(),
  listen: async (port) => (await import('./web-application.ts')).listen(store, port),
}

async function replyTo({ command, argument }: Request): Promise<Reply> {
  try {
    return { result: await commands[command](argument as never) }
  } catch (error) {
    const message = messageOf(error)
    if (error instanceof SpoiledRun) return { failure: 'spoiled', message }
    return { failure: error instanceof WrongResult ? 'wrong' : 'broken', message }
  }
}

process.on('message', (request: Request) => {
  void replyTo(request).then((reply) => process.send!(reply))
})
// Node.js writes a profile only when it exits normally.
for (const event of ['disconnect', 'SIGTERM']) process.once(event, () => process.exit())
