// An instance uses four consecutive ports. Its address names the first of them, the base port.

export const BASE_PORT_DEFAULT = 2379
export const PORT_OFFSETS = { client: 0, peer: 1, discovery: 2, api: 3 } as const

export type Service = keyof typeof PORT_OFFSETS

export function addressOf(host: string, basePort: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${basePort}`
}

export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(':')
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1')
  return { host, port: Number(address.slice(colon + 1)) }
}

export function urlOf(address: string, service: Service): string {
  const { host, port } = splitAddress(address)
  return `https://${addressOf(host, port + PORT_OFFSETS[service])}`
}

/**
 * A member is added under this URL, which is never dialled, and publishes its real one when it
 * starts. The real one would be refused while a dead member is still recorded at the same address.
 */
export function placeholderUrlOf(name: string): string {
  return `https://${name}.invalid:${BASE_PORT_DEFAULT + PORT_OFFSETS.peer}`
}
