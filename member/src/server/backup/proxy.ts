// Reads the proxy variables for requests to a backup's storage. Requests to members never use a
// proxy. Node.js does the proxying, but it ignores some spellings that curl and Go accept, so this
// module rewrites them.

import type { ProxyEnv } from 'node:http'
import { isIPv4 } from 'node:net'
import { BackupFailure } from './failure.ts'

/** A proxy cannot reach this machine's loopback addresses. */
const LOOPBACK = ['localhost', '127.0.0.0/8', '::1']

export interface Proxies {
  /** The option of that name for the agents of Node.js. */
  readonly proxyEnv: ProxyEnv
  /** The proxies as a message names them, without passwords. It is empty if none is set. */
  readonly description: string
}

export function readProxies(environment: NodeJS.ProcessEnv): Proxies {
  const read = (name: string) => (environment[name.toLowerCase()] || environment[name] || '').trim()
  // With Node.js' own switch, its own rule applies: only NO_PROXY exempts a host.
  const implied = environment['NODE_USE_ENV_PROXY'] === '1' ? [] : LOOPBACK
  const exempt = [...implied, ...read('NO_PROXY').split(/[\s,]+/)].filter((entry) => entry !== '')
  const proxyEnv: ProxyEnv = { NO_PROXY: exempt.flatMap(inNodeSyntax).join(',') }
  const descriptions: string[] = []
  for (const name of ['HTTPS_PROXY', 'HTTP_PROXY'] as const) {
    const text = read(name)
    if (text === '') continue
    const url = URL.parse(text.includes('://') ? text : `http://${text}`)
    if (url === null) {
      throw new BackupFailure('CONFIG_INVALID', `${name} is not a URL`, {
        remedy: 'write it as http://[USER:PASSWORD@]HOST:PORT, and percent-encode the password',
      })
    }
    // Node.js decodes the login, and throws on a percent sign that begins no escape.
    proxyEnv[name] = url.href.replaceAll(/%(?![0-9a-f]{2})/gi, '%25')
    const note = /^https?:$/.test(url.protocol) ? '' : ' (ignored: only HTTP proxies work)'
    descriptions.push(`${name}=${url.protocol}//${url.host}${note}`)
  }
  return { proxyEnv, description: descriptions.join(', ') }
}

/** A domain also covers its subdomains, and a CIDR block becomes a range such as `A-B`. */
function inNodeSyntax(entry: string): readonly string[] {
  const [address = '', bits] = entry.split(/\/(?=\d+$)/)
  if (!isIPv4(address)) return [entry, `.${entry}`]
  if (bits === undefined || Number(bits) > 32) return [entry]
  const size = 2 ** (32 - Number(bits))
  const value = address.split('.').reduce((sum, octet) => sum * 256 + Number(octet), 0)
  const first = value - (value % size)
  return [`${dotted(first)}-${dotted(first + size - 1)}`]
}

function dotted(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.')
}
