// Keeps the manual short, and about the current release.

import { expect, test } from 'vitest'
import { readVersion } from '../.release/version.ts'
import { listFiles, readDocuments } from './support/architecture/repository.ts'
import { ROOT } from './support/documents.ts'

const WORDS_MAX = 70_000
const PAGES = readDocuments(listFiles().filter((path) => /^docs\/.*\.md$/.test(path)))

/** Counts words as `wc -w` does, but leaves out generated pages and parts. */
function countWrittenWords(text: string): number {
  if (/^<!-- make \S+ generates this page/m.test(text)) return 0
  const written = text.replaceAll(/^<!-- begin generated.*?^<!-- end generated -->/gms, '')
  return written.match(/\S+/g)?.length ?? 0
}

/** Returns the lines that name a release. Code may name the current one, as image tags do. */
function linesWithReleases(text: string, releases: readonly string[], current: string): string[] {
  return text
    .replaceAll(/```.*?```|`[^`]*`/gs, (code) => code.replaceAll(current, 'VERSION'))
    .split('\n')
    .filter((line) => line.match(/\d+(?:\.\d+)+/g)?.some((number) => releases.includes(number)))
}

test('the manual has at most 70,000 words that are not generated', () => {
  const total = PAGES.reduce((sum, { text }) => sum + countWrittenWords(text), 0)
  expect(total).toBeGreaterThan(0)
  expect(total).toBeLessThanOrEqual(WORDS_MAX)
})

test('the words around and between generated parts count', () => {
  const part = '<!-- begin generated from x -->\na b\n<!-- end generated -->'
  expect(countWrittenWords(`one\n${part}\ntwo\n${part}\nthree`)).toBe(3)
  expect(countWrittenWords('# A\n<!-- make generate generates this page from x. -->\nb')).toBe(0)
})

test('only docs/upgrading.md and the changelog name earlier releases', () => {
  const [changelog, readme] = readDocuments(['CHANGELOG.md', 'README.md'])
  const releases = changelog!.text.match(/(?<=^## )\d+\.\d+\.\d+/gm) ?? []
  expect(releases).toContain('0.1.0')
  const current = readVersion(ROOT)
  const found = [readme!, ...PAGES]
    .filter(({ path }) => path !== 'docs/upgrading.md')
    .flatMap(({ path, text }) =>
      linesWithReleases(text, releases, current).map((line) => `${path}: ${line}`),
    )
  expect(found).toEqual([])
})

test('an address or the current image tag does not name an earlier release', () => {
  const named = ['Since 0.2.0.', '`member:0.1.0`']
  const text = [...named, '10.0.1.0', '`member:0.2.0`'].join('\n')
  expect(linesWithReleases(text, ['0.1.0', '0.2.0'], '0.2.0')).toEqual(named)
})
