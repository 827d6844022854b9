// Chooses a proxy from HTTPS_PROXY, HTTP_PROXY and NO_PROXY by kubectl's rules. The Kubernetes
// library reads none of them, and Node.js' own support knows neither CIDR ranges nor SOCKS.

import { BlockList, isIP } from 'node:net'

/** Returns the proxy's URL, or "" for a direct connection. Loopback is always direct. */
export function proxyFor(server: URL, environment: NodeJS.ProcessEnv): string {
  const read = (name: string) => environment[name] || environment[name.toLowerCase()] || ''
  const isSecure = server.protocol === 'https:'
  const proxy = read(isSecure ? 'HTTPS_PROXY' : 'HTTP_PROXY')
  const host = server.hostname.replaceAll(/[[\]]/g, '')
  const isExempt = `127.0.0.0/8,::1,${read('NO_PROXY')}`.split(',').some((text) => {
    const entry = text.trim().toLowerCase()
    const [, pattern = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
    if (port !== undefined && port !== (server.port || (isSecure ? '443' : '80'))) return false
    return pattern === '*' || matches(host, pattern.replaceAll(/^\*|[[\]]/g, ''))
  })
  if (proxy === '' || host === 'localhost' || isExempt) return ''
  return proxy.includes('://') ? proxy : `http://${proxy}`
}

function matches(host: string, pattern: string): boolean {
  if (pattern === '') return false
  if (!isIP(host)) return host === pattern || host.endsWith(pattern.replace(/^\.?/, '.'))
  const [family, bitsMax] = isIP(host) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const [address = '', bits = bitsMax] = pattern.split(/\/(?=\d+$)/)
  if (isIP(address) !== isIP(host) || Number(bits) > bitsMax) return false
  const range = new BlockList()
  range.addSubnet(address, Number(bits), family)
  return range.check(host, family)
}
