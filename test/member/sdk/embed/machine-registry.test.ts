// The status of a managed member and its termination message need no login, so they must not quote
// a machine's state.

import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { terminationMessage } from '../../../../lib/process/termination-message.ts'
import type { MemberLogger } from '../../../../member/src/sdk/embed/logger.ts'
import { MachineRegistry } from '../../../../member/src/sdk/embed/managed/machine-registry.ts'

const PATH = 'state.byToken.get("secret")'

async function stoppedBy(failure: unknown) {
  const [sent, logged]: [unknown[], unknown[]] = [[], []]
  const log = { error: (fields: object) => void logged.push(fields) } as unknown as MemberLogger
  const registry = new MachineRegistry((message) => void sent.push(message), log)
  await registry.track('logins', 1, Promise.reject(failure))
  const shown = [sent.at(-1), terminationMessage(registry.failure)]
  return { shown: shown.map((one) => JSON.stringify(one)), logged }
}

test.each([
  ['INTERNAL', new RaftbaseError('INTERNAL', `${PATH} is a URL`, { details: { path: PATH } })],
  ['INVALID_ARGUMENT', new RaftbaseError('INVALID_ARGUMENT', `${PATH} is a URL`)],
  ['INTERNAL', new TypeError(`the program cannot restore ${PATH}`)],
])('only the code %s of a failure is published, and the log has the rest', async (code, err) => {
  const { shown, logged } = await stoppedBy(err)
  for (const text of shown) {
    expect(text).toContain(`"code":"${code}"`)
    expect(text).not.toContain('secret')
  }
  expect(logged).toEqual([{ err, machine: 'logins' }])
})

test('a divergence is published with its message', async () => {
  const { shown } = await stoppedBy(new RaftbaseError('MACHINE_DIVERGED', 'after command 7'))
  for (const text of shown) expect(text).toContain('after command 7')
})
