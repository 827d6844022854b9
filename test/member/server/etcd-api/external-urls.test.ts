// Which URLs MemberList reports, by the address that the caller dialled.

import { expect, test } from 'vitest'
import { externalUrls } from '../../../../member/src/server/etcd-api/external-urls.ts'

const OWN_URL = 'https://demo-0.demo-peer.prod.svc.cluster.local:2379'
const EXPOSURE = {
  internalHosts: ['localhost', '*.svc', 'demo-client', '10.96.0.7', 'fd00::7'],
  alternatives: ['192.0.2.1:32379', '192.0.2.2:32379', '[2001:db8::1]:32379', 'a.example:32379'],
}

test.each([
  [':authority', 'demo-client.prod.svc:2379', undefined],
  ['host', 'Demo-Client.prod.svc.:2379', undefined],
  ['host', 'demo-client.prod.svc', undefined],
  [':authority', 'own-service.prod.svc:443', undefined],
  ['host', 'localhost:2379', undefined],
  ['host', '10.96.0.7:2379', undefined],
  ['host', '[fd00::7]:2379', undefined],
  ['host', '127.0.0.1:2379', undefined],
  [':authority', 'localhost:12379', ['localhost:12379']],
  [':authority', 'demo-client.example:2379', ['demo-client.example:2379']],
  ['host', '198.51.100.9:2379', ['198.51.100.9:2379']],
  [':authority', '192.0.2.2:32379', ['192.0.2.1:32379', '192.0.2.2:32379']],
  [':authority', '192.0.2.2:443', ['192.0.2.2:443']],
  [':authority', '[2001:db8::1]:32379', ['[2001:db8::1]:32379']],
  ['host', 'A.example:32379', ['a.example:32379']],
  ['host', 'etcd.example', ['etcd.example:443']],
  [':authority', 'etcd.example', undefined],
  [':authority', '#initially=[a:1;b:1]', undefined],
  ['host', 'a.example/path:1', undefined],
  ['other', 'a.example:1', undefined],
])('%s %s gets %j', (name, value, addresses) => {
  const call = { header: (wanted: string) => (wanted === name ? value : undefined) }
  expect(externalUrls(call, EXPOSURE, OWN_URL)).toEqual(addresses?.map((one) => `https://${one}`))
})
