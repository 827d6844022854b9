// Loaded before an operator under test (node --import), so that it starts quickly. The Kubernetes client comes from one file
// instead of a thousand. Compiled sources are written into the cache: Node.js itself would do so at the end of the process,
// which a killed one never reaches.

import { hash } from 'node:crypto'
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { flushCompileCache, registerHooks } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { COMPILE_CACHE } from '../../support/quick-node.ts'

const CLIENT = '@kubernetes/client-node'
/** Whatever changes the bundle. */
const INPUTS = [new URL('../../../package-lock.json', import.meta.url), new URL(import.meta.url)]

/** The URL of the client's part that reads kubeconfigs, which is all that the operator uses of it. */
async function bundledClient(): Promise<string> {
  const version = hash('sha256', Buffer.concat(INPUTS.map((url) => readFileSync(url))))
  const path = join(COMPILE_CACHE, `kubernetes-client-${version.slice(0, 16)}.mjs`)
  if (!existsSync(path)) {
    const { rolldown } = await import('rolldown')
    await using build = await rolldown({
      input: fileURLToPath(import.meta.resolve(`${CLIENT}/dist/config.js`)),
      platform: 'node',
      // Generated classes for every kind of object.
      treeshake: { moduleSideEffects: (id) => !id.includes('/dist/gen/') },
    })
    // Another operator may be doing the same.
    const file = `${path}.${process.pid}`
    await build.write({ file, format: 'esm', codeSplitting: false, comments: false })
    renameSync(file, path)
  }
  return pathToFileURL(path).href
}

const client = await bundledClient()
await import(client)
await import('../../../operator/src/operator.ts')
await import('../../../operator/src/kube/kubeconfig.ts')
flushCompileCache()
registerHooks({
  resolve: (specifier, context, next) => next(specifier === CLIENT ? client : specifier, context),
})
