// One real member that serves everything over TLS.

import { writeFileSync } from 'node:fs'
import { request as plainRequest } from 'node:http'
import { type RequestOptions, request } from 'node:https'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { testCa, leaf } from './certificates.ts'
import { eventually } from './eventually.ts'
import { freePorts, type MemberProcess, ProcessCluster } from './process-cluster.ts'

export const ca = testCa()
/** The member's certificate. */
export const own = leaf(ca)
export const client = leaf(ca, { commonName: 'app', hosts: [], usages: ['client'] })

export interface HttpResponse {
  readonly status: number | undefined
  readonly body: string
}

/** Sends a GET over HTTPS, unless the URL says http. Rejects if there is no response. */
export function get(url: string, options: RequestOptions = {}): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const start = url.startsWith('https:') ? request : plainRequest
    const sent = start(url, { agent: false, ...options }, (response) => {
      let body = ''
      response.on('data', (chunk: Buffer) => (body += chunk.toString()))
      response.on('end', () => resolve({ status: response.statusCode, body }))
    })
    sent.once('error', reject)
    sent.end()
  })
}

/** Starts a member that serves HTTPS on all but its probe port, and resolves once it is ready. */
export async function startMember(
  flags: (cluster: ProcessCluster) => readonly string[],
  preload?: URL,
) {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const [member] = cluster.members as [MemberProcess]
  member.preload = preload
  const [probePort] = await freePorts(1)
  const probes = `http://127.0.0.1:${probePort}`
  const secured = cluster.flags(member).map((flag) => flag.replaceAll('http:', 'https:'))
  cluster.start(member, [...secured, `-listen-metrics-urls=${probes}`, ...flags(cluster)])
  await eventually(
    'ready',
    async () => {
      try {
        return (await get(`${probes}/readyz`)).status === 200 ? true : undefined
      } catch {
        return undefined // The member is not up yet. Retry until the deadline.
      }
    },
    { explain: () => cluster.outputs() },
  )
  const api = `https://127.0.0.1:${member.apiPort}`
  return { cluster, member, probes, api, health: `https://127.0.0.1:${member.clientPort}/health` }
}

/**
 * Returns flags with certificates and a CA for the client and peer ports, so that both require
 * client certificates.
 */
export function certificateFlags(cluster: ProcessCluster): readonly string[] {
  const write = (name: string, text: string): string => {
    const path = join(cluster.directory, name)
    writeFileSync(path, text)
    return path
  }
  const [cert, key] = [write('own.crt', own.certificate), write('own.key', own.key)]
  const trusted = write('ca.crt', ca.certificate)
  return ['', 'peer-'].flatMap((use) => [
    `-${use}cert-file=${cert}`,
    `-${use}key-file=${key}`,
    `-${use}trusted-ca-file=${trusted}`,
  ])
}
