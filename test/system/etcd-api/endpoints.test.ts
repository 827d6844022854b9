// Tests the plain HTTP endpoints of the client URL: health, probes, versions, CORS and the host
// whitelist.

import { expect, test } from 'vitest'
import { AlarmRequestAlarmAction, AlarmType } from '../../../member/src/wire/maintenance.gen.ts'
import { alarms, memberStatus } from './support/administration-client.ts'
import { refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { onServer } from './support/servers.ts'

const PAGE = 'http://page.example:8080'
const HEALTHY = '{"health":"true","reason":""}'

onServer(
  (served) => {
    const get = (path: string, headers = {}, method = 'GET') =>
      ask(served.urls[0] + path, { headers, method })
    const textOf = async (path: string): Promise<readonly [number, string]> => {
      const { status, body } = await get(path)
      return [status, body]
    }

    test('a healthy member reports its health as strings, without a trailing newline', async () => {
      for (const query of ['', '?serializable=true', '?exclude=NOSPACE&exclude=NOTHING']) {
        expect(await textOf(`/health${query}`)).toEqual([200, HEALTHY])
      }
    })

    test('passing probes return ok as plain text with nosniff', async () => {
      for (const path of ['/livez', '/readyz', '/livez/serializable_read', '/readyz/non_learner']) {
        const { status, headers, body } = await get(path)
        expect([path, status, body]).toEqual([path, 200, 'ok\n'])
        expect(headers).toMatchObject({
          'content-type': 'text/plain; charset=utf-8',
          'x-content-type-options': 'nosniff',
        })
      }
    })

    test('a verbose probe first lists its checks, one per line', async () => {
      const ready = ['data_corruption', 'linearizable_read', 'non_learner', 'serializable_read']
      for (const [path, names] of [
        ['/livez', ['serializable_read']],
        ['/readyz', ready],
        ['/readyz/linearizable_read', ['linearizable_read']],
      ] as const) {
        const lines = (await get(`${path}?verbose`)).body.split('\n')
        expect(lines.slice(0, -2).toSorted()).toEqual(names.map((name) => `[+]${name} ok`))
        expect(lines.slice(-2)).toEqual(['ok', ''])
      }
    })

    test('checks can be left out by name, and unknown names are ignored', async () => {
      const query = ['data_corruption', 'linearizable_read', 'non_learner', 'nothing']
        .map((name) => `exclude=${name}`)
        .join('&')
      expect(await textOf(`/readyz?verbose&${query}`)).toEqual([
        200,
        '[+]serializable_read ok\nok\n',
      ])
    })

    test('there are no other checks, and no diagnostics by default', async () => {
      for (const path of [
        '/livez/linearizable_read',
        '/readyz/nothing',
        '/livez/',
        '/debug/pprof/',
        '/debug/requests',
        '/debug/events',
        '/v2/keys/a',
      ]) {
        expect([path, (await get(path)).status]).toEqual([path, 404])
      }
    })

    test('/version reports the versions of the server, the cluster and the storage', async () => {
      const { status, headers, body } = await get('/version')
      expect([status, headers['content-type']]).toEqual([200, 'application/json'])
      expect(body).toMatch(
        /^\{"etcdserver":"3\.7\.\d+","etcdcluster":"3\.7\.0","storage":"3\.7\.0"\}$/,
      )
    })

    test('/debug/vars reports the arguments, memory and descriptor limit of the process', async () => {
      const { status, headers, body } = await get('/debug/vars')
      expect([status, headers['content-type']]).toEqual([
        200,
        expect.stringContaining('application/json'),
      ])
      expect(JSON.parse(body)).toMatchObject({
        cmdline: expect.arrayContaining([expect.stringContaining('-data-dir')]),
        memstats: { Alloc: expect.any(Number), Sys: expect.any(Number) },
        file_descriptor_limit: expect.any(Number),
      })
    })

    test('metrics are Prometheus text', async () => {
      const { status, headers, body } = await get('/metrics')
      expect([status, headers['content-type']]).toEqual([
        200,
        expect.stringMatching(/^text\/plain; version=0\.0\.4/),
      ])
      expect(body).toMatch(/^# HELP \w+ /m)
    })

    test('health, probes, versions and variables accept only GET', async () => {
      for (const path of ['/health', '/livez', '/readyz', '/version', '/debug/vars']) {
        for (const method of ['POST', 'PUT', 'DELETE']) {
          const { status, headers, body } = await get(path, {}, method)
          const refused = [path, 405, 'GET', 'Method Not Allowed\n']
          expect([path, status, headers.allow, body]).toEqual(refused)
        }
        expect((await get(path, {}, 'HEAD')).status).toBe(405)
      }
    })

    test('only an allowed origin gets CORS headers, on every response', async () => {
      const invitation = {
        'access-control-allow-methods': 'POST, GET, OPTIONS, PUT, DELETE',
        'access-control-allow-origin': PAGE,
        'access-control-allow-headers': 'accept, content-type, authorization',
      }
      const key = Buffer.from(served.prefix()).toString('base64')
      const headers = { origin: PAGE, 'sec-fetch-site': 'cross-site' }
      const url = `${served.urls[0]}/v3/kv/put`
      const put = await ask(url, { method: 'POST', headers, body: JSON.stringify({ key }) })
      expect([put.status, put.headers]).toEqual([200, expect.objectContaining(invitation)])
      for (const path of ['/version', '/v3/kv/range']) {
        const asked = await get(path, { origin: PAGE }, 'OPTIONS')
        expect([asked.status, asked.body]).toEqual([200, ''])
        expect(asked.headers).toMatchObject(invitation)
        const other = await get(path, { origin: 'http://other.example:8080' }, 'OPTIONS')
        expect([other.status, other.body]).toEqual([200, ''])
        expect(other.headers).not.toHaveProperty('access-control-allow-origin')
      }
    })

    test('without TLS, only hosts on the whitelist are served', async () => {
      for (const host of ['listed.example', 'listed.example:2379', '127.0.0.1:1']) {
        expect([host, (await get('/version', { host })).status]).toEqual([host, 200])
      }
      for (const path of ['/version', '/health', '/v3/kv/range', '/nothing']) {
        const { status, body } = await get(path, { host: 'other.example' })
        expect([path, status]).toEqual([path, 421])
        expect(body).toContain('CVE-2018-5702')
      }
    })

    // This test comes last, because nothing can be written afterwards.
    test('every member reports a full store, and all of them stay in service', async () => {
      const value = 'x'.repeat(300_000)
      const write = (): Promise<string> =>
        refusalOf(served.client.put({ key: served.prefix(), value }))
      // etcd counts its size on disk, which it measures only periodically.
      await expect.poll(write, { interval: 20 }).toBe('8 etcdserver: mvcc: database space exceeded')
      // Each member knows about the full store once it has applied as far.
      for (const client of served.clients) await client.range({ key: 'a' })
      for (const url of served.urls) {
        const health = await ask(`${url}/health`)
        expect([health.status, health.headers['content-type'], health.body]).toEqual([
          503,
          'text/plain; charset=utf-8',
          '{"health":"false","reason":"ALARM NOSPACE"}\n',
        ])
        expect((await ask(`${url}/health?exclude=NOSPACE`)).body).toBe(HEALTHY)
        expect((await ask(`${url}/livez`)).status).toBe(200)
        expect((await ask(`${url}/readyz`)).status).toBe(200)
      }
      for (const client of served.clients) {
        const { header, errors } = await memberStatus(client)
        const raised = [{ memberID: header!.memberId, alarm: AlarmType.NOSPACE }]
        expect(await alarms(client)).toEqual(raised)
        expect(await alarms(client, { alarm: AlarmType.NOSPACE })).toEqual(raised)
        expect(await alarms(client, { alarm: AlarmType.CORRUPT })).toEqual([])
        expect(errors).toEqual([expect.stringMatching(/^memberID:\d+ +alarm:NOSPACE ?$/)])
      }
      if (served.isEtcd) return
      // In raftbase the alarm reflects the current state, and lasts as long as that state does.
      const { DEACTIVATE: action } = AlarmRequestAlarmAction
      const [own] = await alarms(served.client)
      expect(await refusalOf(alarms(served.client, { action, ...own }))).toMatch(
        /ends by itself once/,
      )
    })
  },
  [`-cors=${PAGE}`, '-host-whitelist=127.0.0.1,listed.example', '-quota-backend-bytes=1048576'],
)
