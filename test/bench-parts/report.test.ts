// What `make bench` writes, and what it makes of its command line.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { findEtcd, REPOSITORY } from '../bench/compare/cluster/systems.ts'
import { MEASURES } from '../bench/compare/measures.ts'
import { readPlan, SCENES } from '../bench/compare/plan.ts'
import { readResults, renderReport, updateReport } from '../bench/compare/report/files.ts'
import { resultOf } from './results.ts'

const FIVE = [100, 100, 100, 100, 100]

function newFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-report-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const read = (name: string) => readFileSync(join(folder, name), 'utf8')
  const rows = (key: string) =>
    read('benchmarks.md')
      .split('\n')
      .filter((line) => line.startsWith(`| ${key} |`))
  return { folder, read, rows }
}

describe('the report', () => {
  test('calls a miss a miss, and what is not measured not measured', () => {
    const { folder, read, rows } = newFolder()
    updateReport(folder, {
      P1: resultOf([70, 75, 80, 60, 90], FIVE),
      P5: resultOf([200], [100]),
      P7: resultOf(FIVE),
    })
    expect(rows('P1')[0]).toBe(
      '| P1 | puts | ≥ 1 | ≥ 2.5 | ≥ 4 | 0.75 (0.6 to 0.9) | 75/s | 100/s | **ship missed** |',
    )
    expect(rows('P5')[0]).toContain('| ship reached, **goal missed**; only 1 pair |')
    expect(rows('P7')[0]).toContain('| 100/s |  | no etcd to compare with |')
    expect(rows('P9')[0]).toContain('| not measured |')
    expect(read('benchmarks.md')).toContain('* **The figure to ship is missed**: P1.')
    expect(read('benchmarks/targets.svg')).toMatch(/>0\.75×<\/text>\n.*class="bad">ship missed</)
  })

  test('replaces the results of a run, and keeps the others and the handwritten end', () => {
    const { folder, read, rows } = newFolder()
    updateReport(folder, { P1: resultOf([50], [100]), P5: resultOf([200], [100]) })
    const edited = `\uFEFF${read('benchmarks.md')}The flush does.\n`.replaceAll('\n', '\r\n')
    writeFileSync(join(folder, 'benchmarks.md'), edited)
    const later = { date: '2026-02-02T12:00Z', commit: 'bbbbbbb', otherLoadCores: 1.5 }
    updateReport(folder, { P1: { ...resultOf([300, 500], FIVE), ...later } })
    expect(rows('P1')[0]).toContain('moonshot reached; only 2 pairs; busy machine')
    expect(rows('P1')[1]).toBe('| P1 | 2026-02-02 12:00 | bbbbbbb | 1 | 3 s | 1.50 | 2 | 3, 5 |  |')
    expect(rows('P5')[1]).toBe('| P5 | 2026-01-01 10:00 | aaaaaaa | 1 | 3 s | 0.02 | 1 | 2 |  |')
    expect(read('benchmarks.md')).toMatch(/\nThe flush does\.\n$/)
  })

  test.each(['<<<<<<< HEAD', '{"P1":{"pairs":[]}}', 'null'])('does not overwrite %s', (content) => {
    const { folder, read } = newFolder()
    updateReport(folder, {})
    writeFileSync(join(folder, 'benchmarks/results.json'), content)
    expect(() => updateReport(folder, { P1: resultOf([1]) })).toThrow('holds no results')
    expect(read('benchmarks/results.json')).toBe(content)
  })

  test('has a figure wherever there is a result', () => {
    const all = Object.fromEntries(MEASURES.map(({ key }, i) => [key, resultOf([i + 1], [7])]))
    const texts = Object.values(renderReport(all, '')).join('\n')
    expect(texts).not.toMatch(/NaN|undefined|Infinity|not measured/i)
  })

  test('in docs/ follows from its results (node test/bench/compare/main.ts --page writes it)', () => {
    const docs = join(REPOSITORY, 'docs')
    const read = (name: string) => readFileSync(join(docs, name), 'utf8')
    const files = renderReport(readResults(docs), read('benchmarks.md'))
    expect(Object.fromEntries(Object.keys(files).map((name) => [name, read(name)]))).toEqual(files)
  })
})

describe('a run', () => {
  test('has exactly one scene for each measure', () => {
    const yielded = SCENES.flatMap(({ keys }) => keys)
    expect(yielded.toSorted()).toEqual(MEASURES.map(({ key }) => key).toSorted())
  })

  test('plays a scene once, and keeps only the measures that were asked for', () => {
    const { steps, settings } = readPlan(['--only=P12,P1,P18', '--pairs=', '--seconds=4'])
    expect(steps.map(({ keys }) => keys)).toEqual([['P12'], ['P1', 'P18']])
    expect(settings).toEqual({ pairs: 5, seconds: 4, scale: 1 })
  })

  test.each([
    ['--pairs=2.5', "pairs is '2.5': give a whole number from 1 to 100"],
    ['--seconds=2s', "seconds is '2s': give a number from"],
    ['--scale=0.1', 'do not belong in docs/'],
  ])('refuses %s', (flag, message) => {
    expect(() => readPlan([flag])).toThrow(message)
  })

  test('goes without an etcd, but not without the one that was named', () => {
    const { folder } = newFolder()
    expect(findEtcd({ PATH: folder })).toBeUndefined()
    expect(() => findEtcd({ ETCD: join(folder, 'etcd') })).toThrow('is not a program')
  })
})
