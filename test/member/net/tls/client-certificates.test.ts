// Tests which client certificates a member reports, and for how long.

import { expect, test } from 'vitest'
import {
  ClientCertificates,
  noteReload,
  RECENT_MS,
} from '../../../../member/src/net/tls/client-certificates.ts'

function scene() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs }
  const certificates = new ClientCertificates(clock)
  const connect = (name: string, notAfterMs: number) => {
    const socket = {
      close: (): void => undefined,
      once: (_: 'close', listener: () => void) => void (socket.close = listener),
    }
    certificates.add(socket, name, { notBeforeMs: 0, notAfterMs })
    return socket
  }
  const listed = () =>
    certificates
      .earliest()
      .map(({ commonName, notAfter }) => `${commonName} ${Date.parse(notAfter)}`)
  return { clock, connect, listed }
}

test('a long connection counts until it closes, and a short one for five minutes', () => {
  const { clock, connect, listed } = scene()
  const long = connect('shop', 2)
  connect('shop', 3)
  connect('blog', 1).close()
  expect(listed()).toEqual(['blog 1', 'shop 2'])
  clock.nowMs += RECENT_MS
  expect(listed()).toEqual(['shop 2'])
  long.close()
  expect(listed()).toEqual(['shop 3'])
})

test('a connection whose client has reloaded counts with the new certificate', () => {
  const { clock, connect, listed } = scene()
  const socket = connect('shop', 1)
  clock.nowMs += RECENT_MS
  for (const header of ['0-5', 'soon', `0-${'9'.repeat(17)}`]) noteReload(socket, header)
  expect(listed()).toEqual(['shop 5'])
  socket.close()
  expect(listed()).toEqual([])
})

test('among thousands of certificates, those that expire first are reported', () => {
  const { connect, listed } = scene()
  for (let left = 3000; left > 0; left--) connect(`user-${left}`, left)
  connect('late', 9000)
  expect(listed()).toEqual(Array.from({ length: 128 }, (_, at) => `user-${at + 1} ${at + 1}`))
})
