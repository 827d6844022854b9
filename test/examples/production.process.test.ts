// Three instances of the program of docs/library/deploy/production.md go through that page's
// rehearsal, with the probes of its manifest. A directory stands for the bucket.

import { once } from 'node:events'
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import type { V1Probe, V1StatefulSet } from '@kubernetes/client-node'
import { io } from 'socket.io-client'
import { expect, onTestFinished, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { Platform } from '../member/server/discovery/platform.ts'
import { BUNDLE } from '../support/bundled-member.ts'
import { fencedBlocks, ROOT } from '../support/documents.ts'
import { freePorts } from '../support/free-ports.ts'
import { killAfterTest } from '../support/kill-after-test.ts'
import { TestProcess } from '../support/test-process.ts'

const BLOCKS = fencedBlocks(readFileSync(join(ROOT, 'docs/library/deploy/production.md'), 'utf8'))
const block = (name: string) => BLOCKS.find(({ language }) => language === name)!.text
/** The program imports the bundle, which starts much faster than the sources. */
const PROGRAM = block('js').replaceAll(/'raftbase(?:\/(.+))?'/g, (_, entry = 'embed') =>
  JSON.stringify(join(BUNDLE, `${entry}.cjs`)),
)
const CONTAINER = parseAllDocuments(block('yaml'))
  .map((document) => document.toJS() as V1StatefulSet)
  .find(({ kind }) => kind === 'StatefulSet')!.spec!.template.spec!.containers[0]!
const ORDINALS = [1, 2, 3]

type Pod = Awaited<ReturnType<typeof startPod>>

/** Resolves once the pod's probes pass, and it sees three voters. */
async function startPod(platform: Platform, ordinal: number) {
  const host = platform.hostOf(ordinal)
  const [port, metricsPort] = await freePorts(2)
  const [url, metricsUrl] = [`http://${host}:${port}`, `http://${host}:${metricsPort}`]
  const volume = join(platform.folder, host)
  const env = {
    ...platform.environment,
    PORT: String(port),
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    SESSION_SECRET: platform.secret,
    NODE_COMPILE_CACHE: join(platform.folder, 'compile-cache'),
    RAFTBASE_DISCOVER: ORDINALS.map((one) => platform.hostOf(one)).join(),
    RAFTBASE_ARCHIVE: './archive',
    RAFTBASE_LISTEN_METRICS_URLS: metricsUrl,
    RAFTBASE_LISTEN_HOST: host,
    RAFTBASE_DATA_DIR: volume,
    RAFTBASE_DISK: 'kept',
  }
  const pod = killAfterTest(TestProcess.node(['main.mjs'], { cwd: platform.folder, env }))
  /** Repeats the request until it succeeds with the text in its body. */
  const serves = (target: string, text = '', headers = {}) =>
    pod.until(`${text} from ${target}`, () =>
      fetch(new URL(target, url), { headers }).then(
        async (response) => (await response.text()).includes(text) && response.ok,
        () => false,
      ),
    )
  const origins: Record<string, string> = { 3000: url, 9100: metricsUrl }
  const passes = ({ httpGet }: V1Probe) => serves(`${origins[httpGet!.port]}${httpGet!.path}`)
  await passes(CONTAINER.startupProbe!)
  await passes(CONTAINER.livenessProbe!)
  await passes(CONTAINER.readinessProbe!)
  await serves(`${metricsUrl}/metrics`, 'raftbase_discovery_serving_members 3')
  return Object.assign(pod, { url, volume, serves })
}

async function browserAt(pod: Pod) {
  const socket = io(pod.url, { transports: ['websocket'], forceNew: true })
  onTestFinished(() => void socket.close())
  const shipped: string[] = []
  socket.on('shipped', (id: string) => shipped.push(id))
  await pod.until('a WebSocket', () => socket.connected)
  return { socket, shipped }
}

/** The order's request begins before the signal, and ends after the pod has closed its WebSockets. */
async function stopDuringOrder(pods: readonly Pod[], id: string): Promise<void> {
  const pod = pods[0]!
  const { socket } = await browserAt(pod)
  const headers = { expect: '100-continue', 'content-type': 'text/plain' }
  const order = request(`${pod.url}/orders/${id}`, { method: 'POST', headers, agent: false })
  await once(order, 'continue')
  const stopped = Promise.all(pods.map((one) => one.stop()))
  await pod.until('a closed WebSocket', () => socket.disconnected)
  expect(socket.active, 'the browser tries to reconnect').toBe(true)
  socket.close()
  const [response] = await once(order.end('tea'), 'response')
  expect(response.resume().statusCode).toBe(202)
  expect(await stopped).toEqual(pods.map(() => 0))
  for (const { output } of pods) expect(output).not.toMatch(/did not finish|_ABANDONED|_INCOMPLETE/)
}

test('the program loses nothing in a restart, a crash of all and the loss of all volumes', {
  timeout: 600_000,
}, async () => {
  const platform = new Platform()
  writeFileSync(join(platform.folder, 'main.mjs'), PROGRAM)
  symlinkSync(join(ROOT, 'node_modules'), join(platform.folder, 'node_modules'))
  const startAll = () => Promise.all(ORDINALS.map((ordinal) => startPod(platform, ordinal)))
  let pods = await startAll()
  // On a busy machine, the session store's short timeout can refuse a login.
  const login = await pods[0]!.until('a login', async () => {
    const response = await fetch(`${pods[0]!.url}/login/ada`, { method: 'POST' })
    return (await response.text()) === 'logged in\n' && response
  })
  const cookie = login.headers.getSetCookie()[0]!.split(';')[0]!
  const expectKept = async (...ids: string[]) => {
    await pods[0]!.serves('/', 'hello ada', { cookie })
    for (const id of ids) await pods[0]!.serves(`/orders/${id}`, 'tea')
  }

  const { socket, shipped } = await browserAt(pods[1]!)
  await stopDuringOrder([pods[0]!], 'first')
  await pods[1]!.until('the event of the order', () => shipped.includes('first'))
  socket.close()
  pods[0] = await startPod(platform, 1)
  await expectKept('first')

  await Promise.all(pods.slice(1).map((pod) => pod.kill()))
  const refused = await fetch(`${pods[0].url}/orders/refused`, { method: 'POST' })
  expect(refused.status, 'the status of an order without a majority').toBe(503)
  await pods[0].kill()
  pods = await startAll()
  await expectKept('first')

  await stopDuringOrder(pods, 'last')
  for (const { volume } of pods) rmSync(volume, { recursive: true })
  pods = await startAll()
  await expectKept('first', 'last')
  expect(pods.map(({ output }) => output).join('')).toContain('It stopped in order')
})
