// Instances meet data of earlier releases, strangers and mistakes, and say what they wait for.

import { once } from 'node:events'
import { cpSync, existsSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { PORT_OFFSETS } from '../../../../member/src/server/discovery/addresses.ts'
import { credentialsFrom } from '../../../../member/src/server/discovery/secret.ts'
import { openCluster, startMember } from '../../../../member/src/sdk/index.ts'
import { leaf, testCa } from '../../../support/certificates.ts'
import { checkOutRelease } from '../../../support/released.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { BASE_PORT, type Instance, newSecret, Platform } from './platform.ts'

const warns = (platform: Platform, instance: Instance | undefined, text: string) =>
  platform.until(`the warning "${text}"`, () => instance!.stderr.includes(text))

async function loneSettings(dataDir: string) {
  const [client, peer, apiAddr] = await freePorts(3)
  const [clientUrl, peerUrl] = [client, peer].map((port) => `http://127.0.0.1:${port}`)
  return { dataDir, clientUrl, peerUrl, apiAddr }
}

test('a single instance of 0.4.0 grows to three, and another one does not open beside them [nightly]', async () => {
  const release = await checkOutRelease('0.4.0')
  if (release === undefined) return
  onTestFinished(() => release.remove())
  const platform = new Platform()
  const [dataDir, twinDir] = [join(platform.folder, 'own'), join(platform.folder, 'twin')]
  const old = (await import(release.library)) as { openCluster: typeof openCluster }
  const alone = await old.openCluster(await loneSettings(dataDir))
  await alone.kv.put('session', 'ada', { timeoutMs: 60_000 })
  await alone.close()
  // Programs that ran alone have the same name, member ID and cluster ID.
  cpSync(dataDir, twinDir, { recursive: true })

  const [first] = await platform.start([{ dataDir }])
  await platform.start(3)
  await platform.voters()
  await platform.stop([first!])
  await platform.voters()
  await using client = platform.connect()
  expect((await client.kv.get('session')).value).toBe('ada')
  await platform.expectNothingNoticed()
  await expect(startMember(await loneSettings(dataDir))).rejects.toThrow('uses discovery')

  const [twin] = platform.launch([{ dataDir: twinDir, host: first!.host }])
  await warns(platform, twin, 'does not belong to the cluster')
  await platform.start(1)
  expect(twin!.acknowledged).toBe(0)
  expect(existsSync(join(twinDir, 'member.json'))).toBe(true)
})

test('instances wait, and say once that they are too few or have different secrets', async () => {
  const platform = new Platform()
  const [lone] = platform.launch([{ manner: 'unhandled' }])
  const [stranger] = platform.launch([
    { manner: 'unhandled', environment: { RAFTBASE_SECRET: newSecret() } },
  ])
  await warns(platform, lone, 'a new cluster needs 2 instances')
  await warns(platform, stranger, 'has another secret')
  await platform.stop(platform.running)
  for (const { stderr, acknowledged } of platform.all) {
    expect([stderr.match(/RaftbaseWarning/g)?.length, acknowledged]).toEqual([1, 0])
  }
})

test('every port admits only holders of the secret, and a job never votes', async () => {
  const platform = new Platform()
  const [{ host }] = (await platform.start([{ environment: { RAFTBASE_CREATE: 'alone' } }])) as [
    Instance,
  ]
  const isAdmitted = async (port: number, tls: object): Promise<boolean> => {
    const request = get({ host, port, ...tls, rejectUnauthorized: false, agent: false })
    const [response] = await once(request, 'response').catch(() => [])
    request.destroy()
    return response !== undefined && response.statusCode !== 403
  }
  const callers = [credentialsFrom([platform.secret]), credentialsFrom([newSecret()]), {}]
  for (const offset of Object.values(PORT_OFFSETS)) {
    const admitted = await Promise.all(callers.map((tls) => isAdmitted(BASE_PORT + offset, tls)))
    expect(admitted).toEqual([true, false, false])
  }
  const { secret } = platform
  await using job = await openCluster({ discover: `${host}:${BASE_PORT}`, secret, vote: false })
  expect((await job.instances()).map(({ kind }) => kind)).toEqual(['member', 'client'])
  expect(await job.members()).toHaveLength(1)
})

test('instances form a cluster with certificates of their own in place of a secret [nightly]', async () => {
  const platform = new Platform()
  const ca = testCa()
  const discover = ['127.0.64.1', '127.0.64.2']
  const [basePort] = await freePorts(1)
  const all = await Promise.all(
    discover.map((listenHost) => {
      const { certificate: cert, key } = leaf(ca, { commonName: 'app', hosts: ['app.example'] })
      const [tls, dataDir] = [{ ca: ca.certificate, cert, key }, join(platform.folder, listenHost)]
      return openCluster({ discover, listenHost, basePort, tls, dataDir })
    }),
  )
  await all[0]!.kv.put('session', 'ada')
  await all[0]!.close()
  expect((await all[1]!.kv.get('session')).value).toBe('ada')
  await all[1]!.close()
})
