// Embedded members and connected clients allow enough time to connect to a distant address. The
// program itself keeps the default of Node.js.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ADDRESS_TIMEOUT_MS } from '../../../../lib/net/far-hosts.ts'
import { connect } from '../../../../member/src/sdk/index.ts'
import { freePorts } from '../../../support/free-ports.ts'

const PRINT_TIMEOUT = `
  import { getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net'
  import { isMainThread } from 'node:worker_threads'
  process.on('exit', () => {
    process._rawDebug(isMainThread ? 'program' : 'member', getDefaultAutoSelectFamilyAttemptTimeout())
  })`

test("a member's thread has a longer connection attempt timeout than its program", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'raftbase-far-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const [client, peer, apiAddr] = await freePorts(3)
  const urls = { clientUrl: `http://127.0.0.1:${client}`, peerUrl: `http://127.0.0.1:${peer}` }
  const entry = new URL('../../../../member/src/sdk/index.ts', import.meta.url)
  const preload = `--import=data:text/javascript,${encodeURIComponent(PRINT_TIMEOUT)}`
  // A member's thread inherits no preload, so the program passes this one to it.
  const program = `
    import threads from 'node:worker_threads'
    import { syncBuiltinESMExports } from 'node:module'
    threads.Worker = class extends threads.Worker {
      constructor(file, options) {
        super(file, { ...options, execArgv: [${JSON.stringify(preload)}] })
      }
    }
    syncBuiltinESMExports()
    const { startMember } = await import('${entry.href}')
    const member = await startMember(${JSON.stringify({ dataDir, apiAddr, ...urls })})
    await member.close()`
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
    env: { ...process.env, NODE_OPTIONS: preload },
  })
  const args = ['-p', 'net.getDefaultAutoSelectFamilyAttemptTimeout().toString()']
  const untouched = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect(stderr.trim().split('\n').toSorted()).toEqual([
    `member ${ADDRESS_TIMEOUT_MS}`,
    `program ${untouched.stdout.trim()}`,
  ])
})

test('a client connects with the longer connection attempt timeout', async () => {
  const server = net.createServer((socket) => void socket.destroy())
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  const { port } = server.address() as net.AddressInfo
  const dial = vi.spyOn(net, 'connect')
  using cluster = connect({ endpoints: `127.0.0.1:${port}` })
  await expect(cluster.kv.get('a', { timeoutMs: 50 })).rejects.toThrow('cannot be used')
  expect(dial.mock.calls[0]![0]).toMatchObject({
    autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
  })
  dial.mockRestore()
})
