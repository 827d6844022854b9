// Failpoints: what they accept, that the list and the sources agree, and that a release contains none of them.

import { execFile } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, describe, expect, test } from 'vitest'
import {
  activateFailpoints,
  FAILPOINTS,
  Failpoints,
  failpointsIn,
  parseFailpoints,
} from '../../member/failpoints.ts'
import { hasCode } from '../../lib/errors.ts'
import { eventually } from '../support/eventually.ts'
import { killAfterTest } from '../support/kill-after-test.ts'
import { freePorts } from '../support/process-cluster.ts'
import { TestProcess } from '../support/test-process.ts'

const ROOT = join(import.meta.dirname, '../..')
const run = promisify(execFile)

let directory = ''
afterEach(async () => {
  if (directory !== '') await rm(directory, { recursive: true, force: true })
  directory = ''
})

async function filesBelow(path: string, ending: string): Promise<string[]> {
  const names = await readdir(path, { recursive: true })
  return names.filter((name) => name.endsWith(ending)).map((name) => join(path, name))
}

describe('the variable', () => {
  test('names places, actions, when they begin and how often they happen', () => {
    expect(
      parseFailpoints(
        'walAfterFlush=exit@40; beforeApply=sleep(0..200);walReserve=error(NO_SPACE)*1;',
      ),
    ).toEqual([
      {
        name: 'walAfterFlush',
        action: { type: 'exit' },
        first: 40,
        count: Number.POSITIVE_INFINITY,
      },
      {
        name: 'beforeApply',
        action: { type: 'sleep', fromMs: 0, toMs: 200 },
        first: 1,
        count: Number.POSITIVE_INFINITY,
      },
      { name: 'walReserve', action: { type: 'error', code: 'NO_SPACE' }, first: 1, count: 1 },
    ])
    expect(parseFailpoints('')).toEqual([])
  })

  test.each([
    'nowhere=exit',
    'walReserve=error(NOTHING)',
    'walReserve=explode',
    'walReserve',
    'a=sleep()',
  ])('is refused when it is mistyped: %s', (text) => {
    let error: unknown
    try {
      parseFailpoints(text)
    } catch (thrown) {
      error = thrown
    }
    expect(hasCode(error, 'CONFIG_INVALID')).toBe(true)
  })
})

describe('places', () => {
  test('become calls, line for line, and leave everything else alone', () => {
    const source = [
      'const a = 1',
      '  // failpoint: await walBeforeWrite',
      "  // failpoint: beforeApply if role === 'x'",
      '  // a comment about failpoint: nothing',
      'done()',
    ]
    expect(activateFailpoints(source.join('\n')).split('\n')).toEqual([
      'const a = 1',
      "  ;await globalThis.raftbaseFailpoint(true, 'walBeforeWrite');",
      "  ;if (role === 'x') globalThis.raftbaseFailpoint(false, 'beforeApply');",
      '  // a comment about failpoint: nothing',
      'done()',
    ])
  })

  test('in the sources are exactly those that are listed, each once', async () => {
    const found: string[] = []
    for (const file of await filesBelow(join(ROOT, 'member/src'), '.ts'))
      found.push(...failpointsIn(await readFile(file, 'utf8')))
    expect(found.toSorted()).toEqual([...FAILPOINTS])
  })

  test('act from their first time on, as often as they should', async () => {
    const points = new Failpoints()
    points.set(parseFailpoints('walReserve=error(NO_SPACE)@2*2'))
    const outcomes = Array.from({ length: 5 }, () => {
      try {
        return points.reached(true, 'walReserve') ?? 'passed'
      } catch {
        return 'failed'
      }
    })
    expect(outcomes).toEqual(['passed', 'failed', 'failed', 'passed', 'passed'])
    points.set(parseFailpoints('walReserve=sleep(30)'))
    const fromMs = performance.now()
    await points.reached(true, 'walReserve')
    void points.reached(false, 'walReserve')
    expect(performance.now() - fromMs).toBeGreaterThanOrEqual(58)
    expect(points.reached(true, 'beforeApply')).toBe(undefined)
  })
})

test('a release has no failpoints: no file, no call, and the variable does nothing', async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbase-release-'))
  await run(process.execPath, ['member/package/bundle.ts', directory], { cwd: ROOT })
  const files = await filesBelow(directory, 'js')
  expect(files).toContain(join(directory, 'bundle/main.cjs'))
  expect(files.filter((file) => file.includes('failpoint'))).toEqual([])
  const left: string[] = []
  for (const file of files) {
    const code = (await readFile(file, 'utf8')).replaceAll(/^[ \t]*\/\/.*$/gm, '')
    if (code.toLowerCase().includes('failpoint')) left.push(file)
  }
  expect(left).toEqual([])
  // With each place set to exit, it elects itself and stores what it is given.
  const [client, peer, api] = (await freePorts(3)) as [number, number, number]
  const url = `http://127.0.0.1:${api}`
  const member = TestProcess.node(
    [
      join(directory, 'member/src/main.js'),
      `-data-dir=${join(directory, 'data')}`,
      `-client-url=http://127.0.0.1:${client}`,
      `-peer-url=http://127.0.0.1:${peer}`,
      `-api-addr=127.0.0.1:${api}`,
    ],
    {
      env: {
        ...process.env,
        RAFTBASE_FAILPOINTS: FAILPOINTS.map((name) => `${name}=exit`).join(';'),
      },
    },
  )
  killAfterTest(member)
  const isStored = async (): Promise<true | undefined> => {
    const put = await fetch(`${url}/v1/kv/a`, { method: 'PUT', body: 'b' }).catch(() => undefined)
    return put?.status === 200 ? true : undefined
  }
  await eventually('the put', isStored)
  expect(await member.stop()).toBe(0)
})
