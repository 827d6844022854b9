// Tests how a member treats the ETCD_ variables of an etcd systemd unit.

import { expect, test } from 'vitest'
import { loadMemberConfig } from '../../../member/src/config/config.ts'

test('an etcd variable causes a warning with its raftbase name, unless that setting is given', () => {
  const environment = {
    ETCD_NAME: 'n2',
    ETCD_DATA_DIR: '/var/lib/etcd',
    ETCD_LISTEN_PEER_URLS: 'http://10.0.0.2:2380',
    ETCD_INITIAL_CLUSTER: '',
    ETCD_SERVICE_HOST: '10.0.0.9',
    ETCDCTL_API: '3',
    RAFTBASE_NAME: 'n2',
  }
  const sources = { argv: [], readFile: () => '', workingDirectory: '/srv/none' }
  expect(loadMemberConfig({ ...sources, environment })).toMatchObject({
    kind: 'config',
    warnings: [
      { field: 'ETCD_DATA_DIR', meant: 'RAFTBASE_DATA_DIR' },
      { field: 'ETCD_LISTEN_PEER_URLS', meant: 'RAFTBASE_PEER_URL' },
    ],
  })
})
