// Members that reach each other over Unix sockets.

import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { tcpNetwork } from '../../../../member/src/store/transport/peer-transport.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

test('members on a unix and a unixs URL elect a leader', async () => {
  const cluster = await ProcessCluster.create(2)
  onTestFinished(() => cluster.destroy())
  const { directory, members } = cluster
  const ca = testCa()
  const { certificate, key } = leaf(ca, { commonName: 'peer', hosts: ['localhost'] })
  const files = { cert: certificate, key, 'trusted-ca': ca.certificate }
  const tls = Object.entries(files).map(([name, text]) => {
    writeFileSync(`${directory}/${name}`, text)
    return `-peer-${name}-file=${directory}/${name}`
  })
  const urls = [`unix://${directory}/1.sock`, `unixs://${directory}/2.sock`]
  for (const [i, member] of members.entries()) {
    cluster.start(member, [
      ...cluster.flags(member),
      ...tls,
      `-peer-url=${urls[i]}`,
      `-advertise-peer-url=${urls[i]}`,
      `-initial-cluster=n1=${urls[0]},n2=${urls[1]}`,
    ])
  }
  expect(members).toContain(await cluster.agreedLeader())
  expect(() => tcpNetwork().connect(new URL(urls[0]!))).toThrow('neither http nor https')
})
