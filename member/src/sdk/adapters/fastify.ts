// The entry point of `raftbase/fastify`: a plugin that opens the cluster and closes it with the
// application. Its types are structural, because the program's Fastify may not be this package's.

// oxlint-disable-next-line import/no-empty-named-blocks, unicorn/require-module-specifiers -- only an imported module can be augmented
import type {} from 'fastify'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { MemberLogger } from '../embed/logger.ts'
import { type OpenedCluster, openCluster, type OpenOptions } from '../open/open-cluster.ts'
import { CALL_VALIDATORS, checkArgument } from '../options.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** The member or client that the plugin `fastifyRaftbase` has opened. */
    readonly raftbase: OpenedCluster
  }
}

/** The parts of a Fastify instance that the plugin uses. */
interface Application {
  readonly log: MemberLogger & { readonly level?: string }
  hasDecorator(name: string): boolean
  decorate(name: string, value: unknown): unknown
  addHook(name: 'onClose', hook: () => Promise<void>): unknown
  register(plugin: Promise<unknown>): unknown
}

const NAME = 'raftbase'

/**
 * A Fastify plugin that takes the options of `openCluster`, and adds the result to the instance as
 * `raftbase`. Later plugins load once the cluster is open, however long that takes. `logger`
 * defaults to Fastify's, and `app.close()` closes the cluster.
 * @example
 * import Fastify from 'fastify'
 * import { fastifyRaftbase } from 'raftbase/fastify'
 *
 * const app = Fastify()
 * await app.register(fastifyRaftbase)
 * app.get('/visits', async () => (await app.raftbase.kv.increment('visits')).value)
 */
export function fastifyRaftbase(
  instance: object,
  options: OpenOptions,
  done: (error?: Error) => void,
): void {
  const app = instance as Application
  if (app.hasDecorator(NAME)) {
    const message =
      'fastifyRaftbase is already registered: use the decorator raftbase that it added'
    return done(new RaftbaseError('INVALID_ARGUMENT', message))
  }
  const closing = new AbortController()
  const opening = open(app, options, closing.signal)
  app.addHook('onClose', async () => {
    closing.abort()
    // Fastify has already reported a failure to open.
    await (await opening.catch(() => undefined))?.close()
  })
  // A member may wait for its peers for longer than `pluginTimeout`, and ending the program then
  // would take a vote away from them. Fastify sets no limit on the promise of a plugin.
  const decorating = opening.then(
    (cluster) => unencapsulated(async () => void app.decorate(NAME, cluster)),
    (error: Error) => unencapsulated(() => Promise.reject(error)),
  )
  app.register(decorating)
  done()
}

Object.assign(unencapsulated(fastifyRaftbase), {
  [Symbol.for('fastify.display-name')]: NAME,
  // Other plugins can name this one in their `dependencies`.
  [Symbol.for('plugin-meta')]: { name: NAME },
})

async function open(
  { log }: Application,
  options: OpenOptions,
  closing: AbortSignal,
): Promise<OpenedCluster> {
  // With `logger: false`, Fastify's logger has no level and discards everything, even failures.
  const { logger = log.level === undefined ? undefined : log, signal = closing } = options
  checkArgument('fastifyRaftbase', 'signal', signal, CALL_VALIDATORS.signal)
  return openCluster({ ...options, logger, signal: AbortSignal.any([signal, closing]) })
}

/** Makes a plugin act on the instance that registers it, as the package fastify-plugin would. */
function unencapsulated<Plugin extends object>(plugin: Plugin): Plugin {
  return Object.assign(plugin, { [Symbol.for('skip-override')]: true })
}
