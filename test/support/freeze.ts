// Stops a process with SIGSTOP, and waits until it has stopped. Signals are asynchronous: on a busy
// machine, a thread may keep running long enough to acknowledge a write.

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const WAIT_MS = 10_000

export async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP')
  const deadlineMs = performance.now() + WAIT_MS
  while (!threadStates(pid).every((state) => /^[TtZX]/.test(state))) {
    if (performance.now() > deadlineMs) throw new Error(`process ${pid} does not stop`)
    await sleep(2)
  }
}

function threadStates(pid: number): string[] {
  const tasks = `/proc/${pid}/task`
  if (!existsSync(tasks)) {
    return [spawnSync('ps', ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' }).stdout]
  }
  return readdirSync(tasks).map((task) => {
    try {
      return readFileSync(`${tasks}/${task}/stat`, 'utf8').split(') ').at(-1)!
    } catch (error) {
      if (existsSync(`${tasks}/${task}`)) throw error
      return 'X'
    }
  })
}
