// A separate program that sends a member one request after another and times each response. Inside
// a test's process, it would measure the test's own event loop.
//
// With each response it reports how long the client and the server waited for a CPU during the
// request (/proc/PID/task/*/schedstat). The waits are added up, because the two work in turn. They
// cover both main threads, and the server's V8 helper thread that waited longest, because a garbage
// collection on the main thread waits for that helper. The file I/O threads are left out, because
// no response may wait for them. On a system without these statistics, no wait is reported.
//
// faults/support/answers.ts starts this program without V8 helper threads.

import { readdirSync, readFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { flushCompileCache } from 'node:module'
import { constants, setPriority } from 'node:os'

export interface Order {
  readonly url: string
  /** The ID of the server process. */
  readonly pid: number
  readonly everyMs: number
}

export interface TimedResponse {
  /**
   * The HTTP status, or 0 if the connection failed or no complete response came in five seconds.
   * The body then gives the reason.
   */
  readonly code: number
  readonly body: string
  readonly ms: number
  readonly waitedMs: number
}

/** The name that Node.js gives to V8's helper threads. */
const HELPER = 'V8Worker'

const agent = new Agent({ keepAlive: true, maxSockets: 1 })

function ask(url: string): Promise<{ readonly code: number; readonly body: string }> {
  return new Promise((resolve) => {
    const fail = (error: Error): void => resolve({ code: 0, body: error.message })
    const call = get(url, { agent, timeout: 5000 }, (response) => {
      let body = ''
      response.setEncoding('utf8').on('data', (chunk: string) => (body += chunk))
      response.once('end', () => resolve({ code: response.statusCode ?? 0, body }))
      response.once('error', fail)
    })
    call.once('timeout', () => call.destroy(new Error('no answer in time')))
    call.once('error', fail)
  })
}

/**
 * Reads a thread's file in /proc. Returns undefined if the thread has ended or the system has no
 * such file.
 */
function readProcFile(thread: string, what: 'schedstat' | 'comm'): string | undefined {
  try {
    return readFileSync(`${thread}/${what}`, 'utf8')
  } catch {
    return undefined
  }
}

function waitedMs(thread: string): number {
  return Number(readProcFile(thread, 'schedstat')?.split(' ')[1] ?? 0) / 1e6
}

/** The current threads of the server process. */
class Threads {
  readonly #tasks: string
  readonly #main: string
  /** Cached by thread ID, because a thread keeps its name. */
  readonly #isHelper = new Map<string, boolean>()

  constructor(pid: number) {
    this.#tasks = `/proc/${pid}/task`
    this.#main = `${this.#tasks}/${pid}`
  }

  /** Returns how long each thread has waited for a CPU so far, in milliseconds. */
  waits(): { readonly main: number; readonly helpers: ReadonlyMap<string, number> } {
    const helpers = new Map<string, number>()
    for (const number of this.#numbers()) {
      const thread = `${this.#tasks}/${number}`
      let isHelper = this.#isHelper.get(number)
      if (isHelper === undefined) {
        isHelper = readProcFile(thread, 'comm')?.startsWith(HELPER) === true
        this.#isHelper.set(number, isHelper)
      }
      if (isHelper) helpers.set(number, waitedMs(thread))
    }
    return { main: waitedMs(this.#main), helpers }
  }

  #numbers(): readonly string[] {
    try {
      return readdirSync(this.#tasks)
    } catch {
      return [] // The system has no /proc, or the process has ended.
    }
  }
}

async function main({ url, pid, everyMs }: Order): Promise<void> {
  try {
    setPriority(constants.priority.PRIORITY_HIGHEST)
  } catch {
    // Without permission, the process waits for a CPU like any other, and that wait is counted.
  }
  const asked = new Threads(pid)
  const own = '/proc/self'
  while (process.connected) {
    const before = { own: waitedMs(own), ...asked.waits() }
    const fromMs = performance.now()
    const answer = await ask(url)
    const ms = performance.now() - fromMs
    const after = { own: waitedMs(own), ...asked.waits() }
    let helperMs = 0
    for (const [number, waited] of after.helpers) {
      helperMs = Math.max(helperMs, waited - (before.helpers.get(number) ?? waited))
    }
    const waited = after.own - before.own + after.main - before.main + helperMs
    process.send!({ ...answer, ms, waitedMs: waited } satisfies TimedResponse)
    await new Promise((resolve) => setTimeout(resolve, everyMs))
  }
}

// Node.js saves its compile cache on exit, but this process gets killed.
flushCompileCache()
process.on('disconnect', () => process.exit())
void main(JSON.parse(process.argv[2]!) as Order)
