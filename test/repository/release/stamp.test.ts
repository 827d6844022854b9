// The sources still have every place that a release writes its addresses to. The nightly rehearsal
// checks the artifacts that are built from them.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { stampedFiles } from '../../../.release/stamp.ts'
import { ROOT } from '../../support/documents.ts'

const repositoryUrl = 'https://example.org/Owner/store'
const registry = 'example.org/owner/store'
const docsUrl = `${repositoryUrl}/blob/v1.2.3/docs`
const files = stampedFiles(ROOT, {
  version: '1.2.3',
  repositoryUrl,
  registry,
  npmPackage: 'raftbase',
})

test('the chart names its origin, its images and the manual of its version', () => {
  expect(parse(files.get('charts/raftbase-operator/values.yaml')!)).toMatchObject({
    image: { repository: `${registry}/operator` },
    memberImage: { repository: `${registry}/member` },
    docsUrl,
  })
  expect(parse(files.get('charts/raftbase-crds/Chart.yaml')!)).toMatchObject({
    sources: [repositoryUrl],
    maintainers: [{ name: 'Owner', url: 'https://example.org/Owner' }],
  })
})

test('the example pod pulls the published image', () => {
  const [container] = parse(files.get('examples/application.yaml')!).spec.containers
  expect(container.image).toContain(`${registry}/member:`)
  expect(container).not.toHaveProperty('imagePullPolicy')
})

test('the package can be published, and its README has no relative link', () => {
  const manifest: unknown = JSON.parse(files.get('package.json')!)
  expect(manifest).toMatchObject({ repository: { url: `git+${repositoryUrl}.git` } })
  expect(manifest).not.toHaveProperty('private')
  const readme = files.get('README.md')
  expect(readme).toContain('\nnpm install raftbase@1.2.3\n')
  expect(readme).not.toContain('make package')
  expect(readme).toContain(`](${repositoryUrl}/raw/v1.2.3/docs/images/console.png)`)
  expect(readme).not.toMatch(/\]\((?!https:|#)/)
})

test('code links to the manual through DOCS_URL, which a release replaces', () => {
  const sources = globSync('{lib,member/src,operator/src,operator/plugin}/**/*.ts', { cwd: ROOT })
  // The operator rewrites the links of the alerts when it creates a PrometheusRule.
  const literals = sources
    .filter((path) => !path.endsWith('alerts.gen.ts'))
    .flatMap((path) => readFileSync(join(ROOT, path), 'utf8').split('\n'))
    .filter((line) => /\bdocs\/[\w/-]+\.md/.test(line.replace(/(?:^| )(?:\/\/|\/?\*).*/, '')))
  expect(sources.length).toBeGreaterThan(100)
  expect(literals).toEqual([])
})
