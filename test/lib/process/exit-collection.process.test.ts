// A process collects its garbage before it exits, however Node.js was started.

import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const MODULE = new URL('../../../lib/process/exit-collection.ts', import.meta.url).href
const PROGRAM = `
  import { collectBeforeExit } from ${JSON.stringify(MODULE)}
  collectBeforeExit()
  globalThis.held = {}
  const reference = new WeakRef(globalThis.held)
  process.on('exit', () => console.log(reference.deref() === undefined ? 'collected' : 'held'))
  setImmediate(() => {
    delete globalThis.held
    process.exit(7)
  })`

test.each([[[]], [['--expose-gc']]])('with the flags %j an exit collects silently', (flags) => {
  const argv = [...flags, '--input-type=module', '-e', PROGRAM]
  const { status, stdout, stderr } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect({ status, stdout, stderr }).toEqual({ status: 7, stdout: 'collected\n', stderr: '' })
})
