// The library shares a process with its program: its signals, its exit and its DNS lookups.

import dns from 'node:dns'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { AddressOrder } from '../../../../member/src/client/address-order.ts'
import { signalBlocker } from '../../../../member/src/sdk/embed/process/launchers.ts'
import { sharedLookup } from '../../../../lib/net/shared-lookup.ts'

test('one module of the library listens to the process or ends it, and none constructs a thread', () => {
  const cwd = join(import.meta.dirname, '../../../../member/src')
  const use = /^[^*/'\n]*\b(?:process\.(?:on|once|\w+Listener|exit|kill|abort)|new Worker)\(/m
  const files = globSync('{sdk,client}/**/*.ts', { cwd })
  const users = files.filter((file) => use.test(readFileSync(join(cwd, file), 'utf8')))
  expect(users).toEqual([join('sdk/embed/process/process-end.ts')])
})

test("names without an answer leave one of libuv's two lookups to the program", () => {
  const asked: string[] = []
  const lookup = sharedLookup((name) => void asked.push(name))
  for (const name of ['a', 'b', 'c']) lookup(name, {}, () => undefined)
  expect(asked).toEqual(['a'])
})

test("a client's retries share the lookup of a slow name, and do not delay another name", () => {
  const pending: ((error: Error) => void)[] = []
  const slow = (_host: string, _options: object, done: () => void) => void pending.push(done)
  using _ = vi.spyOn(dns, 'lookup').mockImplementation(slow as never)
  const lookup = new AddressOrder().lookupFor(2379)
  const answered: string[] = []
  for (const name of ['a', 'a', 'b']) lookup(name, {}, () => answered.push(name))
  pending[0]!(new Error('no answer'))
  lookup('a', {}, () => undefined)
  expect([answered, pending.length]).toEqual([['a', 'a'], 3])
})

test.for([
  ['npm start > sh -c node main.js', 'npm'],
  ['/fly/init > npm run start > sh -c node main.js', 'npm'],
  ['node /opt/yarn-v1.22.22/bin/yarn.js start', 'yarn'],
  ['node /usr/local/bin/pnpm start > sh -c node main.js', 'pnpm'],
  ['/bin/sh -c node main.js', 'a shell'],
  ['/sbin/docker-init -- start.sh > /bin/bash start.sh', 'a shell'],
  ['npm exec tsx main.ts > sh -c tsx main.ts > node /app/node_modules/.bin/tsx main.ts', 'npm'],
  ['node --run start > /bin/sh -c node main.js', 'node --run'],
  ['node node_modules/.bin/tsx main.ts', undefined],
  ['npm start', undefined],
  ['/sbin/tini -- node main.js', undefined],
  ['/bin/sh with-trap.sh', undefined],
  ['/lib/systemd/systemd > npm start > sh -c node main.js', undefined],
  ['terminal > npm start > sh -c node main.js', undefined],
  ['npm test > sh -c vitest > node vitest', undefined],
])('below "%s", the signal is lost in %s', ([chain, expected]) => {
  const ancestors = chain!
    .split(' > ')
    .map((command, i) => ({ pid: i + 1, command, handlesSigterm: command.includes('trap') }))
  const hasTerminal = chain!.startsWith('terminal')
  expect(signalBlocker(ancestors.toReversed(), { hasTerminal })).toBe(expected)
})
