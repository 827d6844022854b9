// Derives the address of a program that the operator or `raftbase dev` has started. Both tell it
// its port in the variable PORT.

import { networkInterfaces } from 'node:os'
import { MEMBER_ARGS_VARIABLE } from '../../../../lib/contracts/application.ts'
import { CLIENT_VARIABLE } from '../../../../lib/contracts/client-pod.ts'

/** Returns undefined anywhere else, where PORT says nothing about who can reach the program. */
export function defaultAddress(
  environment: NodeJS.ProcessEnv = process.env,
  interfaces = networkInterfaces,
): string | undefined {
  const { PORT: port = '', POD_NAME: podName } = environment
  const isManaged = [MEMBER_ARGS_VARIABLE, CLIENT_VARIABLE].some((name) => environment[name])
  if (!isManaged || !/^\d+$/.test(port)) return undefined
  if (podName === undefined) return `http://127.0.0.1:${port}`
  // The pod's IP is that of eth0. Link-local addresses are useless outside the pod.
  const { eth0 = [], ...others } = interfaces()
  const found = [eth0, ...Object.values(others)]
    .flatMap((addresses = []) => addresses.toSorted((a, b) => a.family.localeCompare(b.family)))
    .find(({ internal, address }) => !internal && !/^(fe80:|169\.254\.)/.test(address))
  if (found === undefined) return undefined
  return `http://${found.family === 'IPv6' ? `[${found.address}]` : found.address}:${port}`
}
