// A state machine survives `raftbase migrate`, although its keys get new revisions and versions.

import { expect, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/index.ts'
import { command } from '../cli/support.ts'
import { startBoth, TEST_MS } from './support.ts'

const LIST = {
  name: 'list',
  version: 1,
  initial: (): string[] => [],
  apply: (state: string[], text: string) => state.push(text[0]!),
}

test(
  'a machine has the same state in the target, and continues there',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    using before = connect({ endpoints: source.url })
    const machine = await before.machine(LIST)
    for (const letter of 'abc') await machine.propose(letter.repeat(600_000))
    await expect.poll(() => before.kv.get('machine/list/v2/head')).toMatchObject({ version: 1 })
    for (const letter of 'defghijk') await machine.propose(letter)
    machine.close()
    const argv = ['--from', source.url, '--to', target.url, '--switch', '--quiet-period=0s']
    // The second run finds that the first has finished.
    for (let run = 0; run < 2; run++)
      expect(await command('migrate', ...argv)).toMatchObject({ code: 0 })
    using after = connect({ endpoints: target.url })
    await (await after.machine(LIST)).propose('l')
    expect(await (await after.machine(LIST)).read((state) => state.join(''))).toBe('abcdefghijkl')
  },
  TEST_MS,
)
