// Three processes of examples/job-queue are killed while a client adds jobs: three times in CI and
// a hundred times at night. No job may be lost or completed twice.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { MEMBER_ARGS_VARIABLE } from '../../lib/contracts/application.ts'
import { SeededPrng } from '../../lib/prng.ts'
import { DEADLINE_MS, eventually } from '../support/eventually.ts'
import { freePorts } from '../support/free-ports.ts'
import { IS_NIGHTLY, SEED } from '../support/nightly.ts'
import { TestProcess } from '../support/test-process.ts'

const KILLS = IS_NIGHTLY ? 100 : 2
const JOBS_PER_ROUND = 20
const MAIN = join(import.meta.dirname, '../../examples/job-queue/main.ts')
const PRELOAD = new URL('from-sources.ts', import.meta.url).href
const ALL = [0, 1, 2]

interface Answer {
  readonly status: number
  readonly body: Record<string, unknown>
}

class Instances {
  readonly lines: string[] = []
  readonly #folder = mkdtempSync(join(tmpdir(), 'raftbase-job-queue-'))
  readonly #children: TestProcess[] = []
  readonly #ports: readonly number[]
  #requests = 0

  constructor(ports: readonly number[]) {
    this.#ports = ports
    onTestFinished(async () => {
      await Promise.all(ALL.map((i) => this.stop(i, 'SIGKILL')))
      rmSync(this.#folder, { recursive: true })
    })
  }

  /** Starts an instance the way `raftbase dev` does, which cannot restart a single one. */
  async start(i: number): Promise<void> {
    const flags = [
      `-name=n${i}`,
      `-data-dir=n${i}`,
      `-initial-cluster=${ALL.map((peer) => `n${peer}=${this.#url(3 + peer)}`).join()}`,
      `-peer-url=${this.#url(3 + i)}`,
      `-client-url=${this.#url(6 + i)}`,
      `-api-addr=127.0.0.1:${this.#ports[9 + i]}`,
      '-log-level=error',
    ]
    const env = {
      ...process.env,
      HOST: '127.0.0.1',
      PORT: String(this.#ports[i]),
      [MEMBER_ARGS_VARIABLE]: JSON.stringify(flags),
      LEASE_MS: '1000',
    }
    const instance = TestProcess.node(['--import', PRELOAD, MAIN], { cwd: this.#folder, env })
    this.#children[i] = instance
    const from = this.lines.length
    instance.onLine('stdout', (line) => this.lines.push(line))
    instance.onLine('stderr', (line) => this.lines.push(line))
    await this.until(`n${i} listens`, () =>
      this.lines.includes(`listening on ${this.#url(i)}`, from),
    )
  }

  stop(i: number, signal: NodeJS.Signals): TestProcess['ended'] {
    return this.#children[i]!.stop(signal)
  }

  /** Tries the instances in turn until one is available. */
  ask(method: string, path: string, body?: object): Promise<Answer> {
    const json = { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    return this.until(`an answer to ${method} ${path}`, async () => {
      try {
        const url = this.#url(this.#requests++ % ALL.length) + path
        const response = await fetch(url, { method, ...(body && json) })
        const answer = { status: response.status, body: await response.json() } as Answer
        return answer.status !== 503 && answer
      } catch (error) {
        // This is how fetch reports a connection that was refused or cut.
        if (error instanceof TypeError) return false
        throw error
      }
    })
  }

  /** Fails at once if an instance has exited by itself. */
  until<T>(what: string, probe: () => Promise<T | false> | T | false): Promise<T> {
    const explain = (): string => this.lines.slice(-40).join('\n')
    const whileAlive = () => {
      if (this.#children.every(({ child }) => child.exitCode === null)) return probe()
      throw new Error(`an instance has exited:\n${explain()}`)
    }
    return eventually(what, whileAlive, { explain })
  }

  #url(index: number): string {
    return `http://127.0.0.1:${this.#ports[index]}`
  }
}

/** Returns the ids of the jobs, all of which were acknowledged. */
async function addJobsUnderKills(instances: Instances): Promise<string[]> {
  const prng = new SeededPrng(SEED)
  const ids: string[] = []
  const add = async (): Promise<void> => {
    const id = `job-${ids.length}`
    ids.push(id)
    const payload = { ms: prng.next(60), failures: prng.next(2) }
    const job = { payload, delayMs: 200 * prng.next(3), attemptsMax: 100, backoffMs: 20 }
    expect((await instances.ask('PUT', `/jobs/${id}`, job)).status).toBe(200)
  }
  const addSome = () => Array.from({ length: JOBS_PER_ROUND / 2 }, add)
  const restart = (i: number) => instances.stop(i, 'SIGKILL').then(() => instances.start(i))
  for (let kills = 0, round = 0; kills < KILLS; round++) {
    const from = instances.lines.length
    await Promise.all(addSome())
    await instances.until('workers are busy', () => instances.lines.length > from)
    const adding = addSome()
    await Promise.race(adding)
    // Some rounds kill the majority, and some kill every instance.
    const count = Math.min([1, 2, 1, 1, 3, 1, 1][round % 7]!, KILLS - kills)
    const first = prng.next(ALL.length)
    const victims = Array.from({ length: count }, (_, i) => (first + i) % ALL.length)
    kills += count
    await Promise.all([...adding, ...victims.map(restart)])
  }
  return ids
}

test(`no job is lost or completed twice in ${KILLS} kills, seed ${SEED}`, {
  timeout: (IS_NIGHTLY ? 15 : 3) * DEADLINE_MS,
}, async () => {
  const instances = new Instances(await freePorts(12))
  const get = async (path: string) => (await instances.ask('GET', path)).body
  await Promise.all(ALL.map((i) => instances.start(i)))
  await instances.ask('PUT', '/jobs/tomorrow', { delayMs: 86_400_000 })
  await instances.ask('PUT', '/jobs/bad', {
    payload: { failures: 9 },
    attemptsMax: 2,
    backoffMs: 1,
  })
  expect((await instances.ask('PUT', '/jobs/typo', { delay: 5 })).status).toBe(400)

  const ids = await addJobsUnderKills(instances)

  const tokens = new Map<string, unknown>()
  for (const id of ids) {
    const job = await instances.until(`${id} is done`, async () => {
      const { status, body } = await instances.ask('GET', `/jobs/${id}`)
      expect(status, `${id} is not lost`).toBe(200)
      return body['status'] === 'done' && body
    })
    tokens.set(id, job['token'])
  }
  expect((await instances.ask('PUT', `/jobs/${ids[0]}`, {})).body['status']).toBe('done')

  await expect.poll(() => get('/dead')).toMatchObject([{ id: 'bad', attempts: 2 }])
  expect((await instances.ask('POST', '/dead/bad/retry')).body['status']).toBe('ready')
  await expect.poll(() => get('/dead')).toHaveLength(1)
  await instances.ask('DELETE', '/dead/bad')

  const stats = {
    delayed: 1,
    ready: 0,
    running: 0,
    dead: 0,
    done: ids.length,
    completions: ids.length,
  }
  expect(await Promise.all(ALL.map(() => get('/stats')))).toMatchObject(ALL.map(() => stats))
  expect(await instances.stop(0, 'SIGTERM')).toBe(0)

  // A worker may die before it prints, but only the recorded attempt may ever get "done".
  const recorded = new Set(
    [...tokens].map(([id, token]) => `job ${id}, token ${String(token)}: done`),
  )
  const printed = instances.lines.filter((line) => line.endsWith(': done'))
  expect(printed).not.toEqual([])
  expect(printed.filter((line) => !recorded.delete(line))).toEqual([])
})
