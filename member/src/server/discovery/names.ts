// Parses the names and ports that programs and commands are given for discovery.

import { isIP } from 'node:net'
import { type Parsed, parseInteger, splitList } from '../../../../lib/config/typed-text.ts'
import { isWildcard } from '../../config/address.ts'
import { addressOf, PORT_OFFSETS } from './addresses.ts'

const NAMES_MAX = 64
const BASE_PORT_MAX = 65_535 - PORT_OFFSETS.api
const ENTRY = /^(?:\[(?<ipv6>[^\]]+)\]|(?<name>\w[\w.-]*))(?::(?<port>\d+))?$/
const ACCEPTED = 'give a DNS name, or names or addresses separated by commas, without a scheme'

export function parseBasePort(text: string): Parsed<number> {
  const parsed = parseInteger(text)
  if (parsed.ok && parsed.value >= 1 && parsed.value <= BASE_PORT_MAX) return parsed
  return { ok: false, reason: `is not a port from 1 to ${BASE_PORT_MAX}` }
}

/** Returns each entry of `discover` as `HOST:PORT`. */
export function parseNames(text: string, basePort: number): Parsed<readonly string[]> {
  const names = new Set<string>()
  for (const entry of splitList(text.replaceAll(/[\r\n]+/g, ','))) {
    const groups = isIP(entry) === 6 ? { ipv6: entry } : ENTRY.exec(entry)?.groups
    const { ipv6, name, port = String(basePort) }: Record<string, string | undefined> = groups ?? {}
    const host = name ?? (isIP(ipv6 ?? '') === 6 ? ipv6 : undefined)
    if (host === undefined || isWildcard(host) || !parseBasePort(port).ok) {
      const shown = entry.includes('@') ? 'an entry with @' : JSON.stringify(entry.slice(0, 100))
      return { ok: false, reason: `has ${shown}, which is not HOST or HOST:PORT: ${ACCEPTED}` }
    }
    names.add(addressOf(host.toLowerCase(), Number(port)))
  }
  if (names.size > 0 && names.size <= NAMES_MAX) return { ok: true, value: [...names] }
  return { ok: false, reason: `needs 1 to ${NAMES_MAX} entries: ${ACCEPTED}` }
}
