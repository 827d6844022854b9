// The generator by itself: the puts of P1 against a server that does nothing.

import { once } from 'node:events'
import { join } from 'node:path'
import { checkNoFailure } from '../cluster/checks.ts'
import { USUAL_LOAD } from '../cluster/observe.ts'
import { GrpcConnection } from '../generator/grpc-connection.ts'
import { runLoad } from '../generator/load.ts'
import { puts } from '../generator/workloads.ts'
import { takeTurns } from '../turns.ts'
import type { Scene } from './scene.ts'

const NULL_SERVER = join(import.meta.dirname, '../generator/null-server.ts')
const SECONDS = 0.3

export const GENERATOR_SCENE: Scene = {
  keys: ['generator'],
  estimateSeconds: ({ pairs }) => 0.5 + (pairs + 1) * SECONDS,
  async run(stage) {
    const server = stage.workspace.spawn([process.execPath, NULL_SERVER], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const channels: GrpcConnection[] = []
    try {
      const [line] = await once(server.stdout!, 'data', { signal: AbortSignal.timeout(30_000) })
      while (channels.length < USUAL_LOAD.connections) {
        channels.push(new GrpcConnection(Number.parseInt(String(line))))
      }
      const workload = puts(stage.newKeys())
      const runOne = async () => {
        const run = await runLoad({ ...USUAL_LOAD, channels, workload, seconds: SECONDS })
        checkNoFailure(run)
        return { generator: { value: run.generatorCpuUsPerCall, run } }
      }
      await runOne()
      return await takeTurns([server], stage.settings.pairs, runOne)
    } finally {
      for (const channel of channels) channel.close()
      server.kill()
    }
  },
}
