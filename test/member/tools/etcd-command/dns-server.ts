// A DNS server on loopback that answers SRV queries for one name with ports of localhost.

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { onTestFinished } from 'vitest'
import type { Environment } from './support.ts'

const HEADER_BYTES = 12
const [FOUND, NXDOMAIN] = [0x8580, 0x8583]
const [QUESTION_NAME, SRV, INTERNET] = [0xc000 + HEADER_BYTES, 33, 1]

/**
 * Starts the server, and returns the environment that makes Node.js query it. `urls` is called for
 * each query.
 */
export async function serveSrv(name: string, urls: () => readonly string[]): Promise<Environment> {
  const socket = createSocket('udp4', (query, { port, address }) => {
    const question = query.subarray(HEADER_BYTES, query.indexOf(0, HEADER_BYTES) + 5)
    const isKnown = question.toString('latin1').toLowerCase().startsWith(labels(name))
    const records = isKnown ? urls().map(recordOf) : []
    const header = words(query.readUInt16BE(), isKnown ? FOUND : NXDOMAIN, 1, records.length, 0, 0)
    socket.send([header, question, ...records], port, address)
  })
  onTestFinished(() => void socket.close())
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  const code = `process.getBuiltinModule('dns').setServers(['127.0.0.1:${socket.address().port}'])`
  return { NODE_OPTIONS: `--import=data:text/javascript,${code}` }
}

function recordOf(url: string): Buffer {
  const data = Buffer.concat([
    words(0, 0, Number(new URL(url).port)),
    Buffer.from(labels('localhost')),
  ])
  return Buffer.concat([words(QUESTION_NAME, SRV, INTERNET, 0, 0, data.length), data])
}

function labels(name: string): string {
  return `${name}.`
    .split('.')
    .map((label) => String.fromCharCode(label.length) + label)
    .join('')
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]))
}
