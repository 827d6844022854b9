// Runs one server with flags that the test chooses, including its listeners. It is raftbase, or
// etcd in the nightly run.

import { once } from 'node:events'
import { afterAll, beforeAll, describe } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { freePorts, ProcessCluster } from '../../../support/process-cluster.ts'
import { EtcdCluster, IS_ETCD, SYSTEM } from './etcd-cluster.ts'
import { ask } from './http-client.ts'

interface Place {
  /** A temporary directory, which is removed afterwards. */
  readonly directory: string
  /** Free ports for listeners. */
  readonly ports: readonly number[]
}

interface LoneServer extends Place {
  readonly isEtcd: boolean
  /** Kills the server and starts it again. */
  restart(): Promise<void>
}

export function onLoneServer(
  flagsFor: (place: Place) => Promise<readonly string[]>,
  define: (server: LoneServer) => void,
): void {
  describe(`on ${SYSTEM}`, () => {
    let ours: ProcessCluster
    let etcd: EtcdCluster | undefined
    let probeUrl = ''
    const flags: string[] = []
    const isReady = () =>
      ask(`${probeUrl}/readyz`).then(
        ({ status }) => status === 200 || undefined,
        () => undefined,
      )
    const start = async (): Promise<void> => {
      const cluster = etcd ?? ours
      cluster.startAll()
      await eventually('a ready server', isReady, { everyMs: 20, explain: () => ours.outputs() })
    }
    const server = {
      isEtcd: IS_ETCD,
      directory: '',
      ports: [] as number[],
      async restart() {
        const child = (etcd ?? ours).members[0]!.child!
        child.kill('SIGKILL')
        await once(child, 'exit')
        await start()
      },
    }
    beforeAll(async () => {
      ours = await ProcessCluster.create(1, flags)
      if (IS_ETCD) etcd = await EtcdCluster.create(1, flags)
      server.directory = ours.directory
      server.ports = await freePorts(4)
      probeUrl = `http://127.0.0.1:${server.ports.pop()}`
      flags.push(
        `--listen-metrics-urls=${probeUrl}`,
        '--election-timeout=500',
        ...(await flagsFor(server)),
      )
      await start()
    })
    afterAll(async () => {
      await etcd?.destroy()
      await ours.destroy()
    })
    define(server)
  })
}
