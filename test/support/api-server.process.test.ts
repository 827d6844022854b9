// Checks that the tests' API server is a real one: it stores objects, rejects invalid ones, and
// leaves nothing behind when it stops.

import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ApiServer, hasApiServer, NO_WATCH_CACHE } from './api-server.ts'

const CAN_RUN = hasApiServer('the API server for tests')

test.runIf(CAN_RUN)(
  "a test's API server stores objects, rejects invalid ones, and leaves no files behind",
  async () => {
    const server = await ApiServer.start(NO_WATCH_CACHE)
    try {
      await server.mustKubectl(['create', 'namespace', 'a'])
      expect(await server.mustKubectl(['get', 'namespaces', '-o', 'name'])).toContain(
        'namespace/a\n',
      )
      const refused = await server.kubectl(['create', 'namespace', 'A'])
      expect(refused).toMatchObject({ code: 1 })
      expect(refused.stderr).toContain('RFC 1123')
    } finally {
      await server.stop()
    }
    expect(existsSync(server.kubeconfig)).toBe(false)
    await expect(server.kubectl(['get', 'namespaces'])).resolves.toMatchObject({ code: 1 })
  },
)
