// Follows an object on a real API server for a test that waits for it. A watch costs the server
// less than ten reads a second.

import { setTimeout as delay } from 'node:timers/promises'
import type { KubeObject } from '../../../operator/src/api/kube-object.ts'
import type { ApiServer } from '../../support/api-server.ts'

const RETRY_MS = 100

interface Followed {
  readonly server: ApiServer
  /** The URL path of the collection. */
  readonly collection: string
  readonly name: string
}

/** While `use` runs, `latest` gives the object as it was at this call, or newer. */
export async function following<T>(
  { server, collection, name }: Followed,
  use: (latest: () => KubeObject) => Promise<T>,
): Promise<T> {
  const read = async () => (await server.must('GET', `${collection}/${name}`)) as KubeObject
  const done = new AbortController()
  let latest = await read()
  const follow = async (): Promise<void> => {
    while (!done.signal.aborted) {
      const from = `resourceVersion=${latest.metadata.resourceVersion}`
      const path = `${collection}?watch=true&fieldSelector=metadata.name=${name}&${from}`
      for await (const line of server.lines(path, done.signal)) {
        const { type, object } = JSON.parse(line) as { type?: string; object: KubeObject }
        if (type !== 'MODIFIED') break
        latest = object
      }
      if (done.signal.aborted) return
      await delay(RETRY_MS)
      latest = await read()
    }
  }
  const used = use(() => latest).finally(() => done.abort())
  const [result] = await Promise.all([used, follow()])
  return result
}
