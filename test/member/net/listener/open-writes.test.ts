// Tests the warning about ports that allow unauthenticated writes, and the flags that it suggests.

import { expect, test } from 'vitest'
import { warnOfOpenWrites } from '../../../../member/src/server/boot/open-writes.ts'
import { configOf } from './support.ts'

function recommended(flags: string, { hasUsers = false } = {}): string[] {
  const lines: unknown[] = []
  const config = configOf('-advertise-client-urls=http://a:1', ...flags.split(' '))
  warnOfOpenWrites(config, { hasUsers, log: { warn: (line: unknown) => void lines.push(line) } })
  return lines.map((line) => /start with (.*), or/.exec(JSON.stringify(line))![1]!)
}

test.each([
  ['-name=n1', '--api-addr=127.0.0.1:8080'],
  [
    '-client-url=http://0.0.0.0:1 -listen-client-http-urls=http://[::]:2',
    '--api-addr=127.0.0.1:8080 --listen-client-urls=http://127.0.0.1:1 --listen-client-http-urls=http://127.0.0.1:2',
  ],
])('%s is warned of, unless there are users or the advice is followed', (flags, advice) => {
  expect(recommended(flags)).toEqual([advice])
  expect(recommended(flags, { hasUsers: true })).toEqual([])
  expect(recommended(advice)).toEqual([])
})

test('with TLS, only a plain URL is warned of', () => {
  const secure = '--listen-client-urls=https://0.0.0.0:1'
  expect(recommended(`-auto-tls ${secure}`)).toEqual([])
  expect(recommended(`-auto-tls ${secure},http://0.0.0.0:1`)).toEqual([secure])
})
