// `raftbase console` serves the console to a browser, which has no client certificate, by
// forwarding its requests to a voter. lib/net/console-proxy.ts decides which requests are admitted.

import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { consoleProxy, type ForwardedRequest } from '../../../../../lib/net/console-proxy.ts'
import { listenError } from '../../../../../lib/net/listen.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import { integerIn } from '../../../config/setting-values.ts'
import { readBody, type RestResponse } from '../../../client/rest-client/body.ts'
import type { ClusterAccess, ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import { printWarning, runClientCommand } from '../client/command.ts'
import type { Command } from '../command.ts'

const PORT_DEFAULT = 8080
/** A page of keys can be large, and a measurement of the usage takes up to 25 seconds. */
const LIMITS = { bytesMax: 128 * 1024 * 1024, timeoutMs: 30_000 }
/** The page polls this, and so finds out quickly that its member is gone. */
const POLL = { path: '/console/state', timeoutMs: 4000 }

/** Returns the exit code after a signal. */
export function runConsole(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({
      wanted: flags.read<number | undefined>('port', undefined, integerIn(0, 65_535)),
      isOpen: flags.isGiven('all-addresses'),
      isReadOnly: flags.isGiven('read-only'),
    }),
    run: async (cluster, { wanted, isOpen, isReadOnly }, access) => {
      let lastReason = ''
      const { server, path } = consoleProxy({
        isReadOnly,
        readBody: (request) => readBody(request, LIMITS.bytesMax),
        forward: forwarder(cluster, access),
        explain: (error) => {
          if (reasonOf(error) !== lastReason) printWarning(reasonOf(error))
          lastReason = reasonOf(error)
          return lastReason
        },
      })
      const port = await listen(server, isOpen ? '0.0.0.0' : '127.0.0.1', wanted)
      const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
      if (isOpen)
        printWarning(
          `port ${port} is open without encryption, and only the link protects it: publish it on the host's 127.0.0.1 only`,
        )
      else printError(directions(port))
      printError('The console runs until Ctrl-C. Keep the link to yourself:\n')
      printOut(`http://127.0.0.1:${port}${path}\n`)
      await stopped
      server.close().closeAllConnections()
      return { json: {}, text: '' }
    },
  })
}

/** Stays with one member until it fails. Only the page repeats requests, so no write runs twice. */
function forwarder({ members, endpoints }: ClusterClient, { locate }: ClusterAccess) {
  let untried = endpoints
  return async (request: ForwardedRequest): Promise<RestResponse> => {
    if (untried.length === 0) untried = (await locate?.()) ?? endpoints
    const apiUrl = untried[0]!
    const { timeoutMs } = request.path === POLL.path ? POLL : LIMITS
    try {
      return await members.forward(apiUrl, { ...request, ...LIMITS, timeoutMs })
    } catch (cause) {
      untried = locate === undefined ? untried.filter((url) => url !== apiUrl) : []
      throw new Error(
        `the member at ${apiUrl} does not answer (${reasonOf(cause)}), so the console looks for another`,
        { cause },
      )
    }
  }
}

/** Resolves with the port. The application may need PORT even if it does not listen there yet. */
async function listen(server: Server, host: string, wanted: number | undefined): Promise<number> {
  const port = wanted ?? (Number(process.env['PORT']) === PORT_DEFAULT ? 0 : PORT_DEFAULT)
  try {
    await once(server.listen(port, host), 'listening')
    return (server.address() as AddressInfo).port
  } catch (cause) {
    const error = listenError(cause, { host, port, field: 'port' })
    if (wanted === undefined && error.code === 'ADDRESS_IN_USE') return listen(server, host, 0)
    throw error
  }
}

function directions(port: number): string {
  return `If your browser is on another machine, forward the port there with one of:
  kubectl port-forward POD ${port}
  ssh -L ${port}:127.0.0.1:${port} HOST
From a Docker host, start the console like this instead:
  docker compose run --rm -p 127.0.0.1:${port}:${port} SERVICE npx raftbase console --port ${port} --all-addresses
`
}
