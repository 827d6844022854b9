// `console` serves the members' web console on loopback, with the user's certificate and password.

import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { consoleProxy } from '../../../lib/net/console-proxy.ts'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, messageOf } from '../failure.ts'
import { readAll } from '../kube/streams.ts'
import { LOGIN_FLAGS, MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'

export const CONSOLE: Command = {
  name: 'console',
  argument: '[NAME]',
  summary: "Serve the members' console to a browser on this machine",
  description:
    "Serves the members' console on 127.0.0.1 and prints its link, until Ctrl-C. The link contains a " +
    'secret: anybody on this machine who has it can read and change keys as you can.',
  examples: ['demo', 'demo --read-only --port 8080'],
  flags: [
    { name: 'port', value: 'PORT', help: 'port on 127.0.0.1 (default: any free port)' },
    { name: 'read-only', help: 'reject changes to keys' },
    { name: 'member', value: 'MEMBER', help: 'connect only to this member' },
    ...LOGIN_FLAGS,
  ],
  permissions: MEMBER_PERMISSIONS,
  run,
}

const LOOPBACK = '127.0.0.1'

async function run({ api, name, flags, output }: Invocation): Promise<number> {
  const wanted = flags.count('port', 65_535) ?? 0
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'keys' })
  if ((await members.requestAny({ path: '/console/' })).status === 404) {
    throw new Failure(
      'refused',
      'these members have no console: raise spec.version to 0.2.0 or later',
    )
  }
  const { server, path } = consoleProxy({
    isReadOnly: flags.isSet('read-only'),
    readBody: readAll,
    forward: (request) => members.requestAny(request),
    explain: (error) => {
      if (!isFailure(error)) output.remark(`warning: ${messageOf(error)}`)
      return messageOf(error)
    },
  })
  await once(server.listen(wanted, LOOPBACK), 'listening').catch((error: unknown) => {
    const { code } = error as NodeJS.ErrnoException
    throw new Failure('refused', `--port ${wanted} cannot be used (${code}): give another, or none`)
  })
  const { port } = server.address() as AddressInfo
  output.remark(`The console of ${cluster.metadata.name}, until Ctrl-C. Keep the link to yourself:`)
  await output.lines([`http://${LOOPBACK}:${port}${path}`])
  await once(server, 'close')
  return EXIT_CLEAN
}
