// An operator upgrade restarts no member, because every operator that knows a renderer revision
// renders a RaftCluster into byte-identical pods. testdata/renderer has the pods of each revision.
// To change the pod template, raise RENDERER_REVISION, keep the earlier renderings for existing
// clusters, add a file (UPDATE_GOLDEN=1) and freeze it below. The file of a released revision never
// changes.

import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseAllDocuments, stringify } from 'yaml'
import { canonicalJson } from '../../../operator/src/api/canonical.ts'
import type { KubeObject } from '../../../operator/src/api/kube-object.ts'
import { RENDERER_ANNOTATION } from '../../../operator/src/api/labels.ts'
import { RENDERER_REVISION } from '../../../operator/src/resources/render.ts'
import { buildStatefulSet } from '../../../operator/src/resources/stateful-set.ts'
import { VERSION } from '../../../operator/src/version.ts'
import { observationOf, UID } from '../support/observation.ts'

/**
 * SHA-256 of each revision's file: a change of the template, or of its file, is refused here even with UPDATE_GOLDEN=1. Only
 * before the first release may the digest of revision 1 change with it.
 */
const FROZEN: Readonly<Record<number, string>> = {
  1: '590c1ef61f92d0b0a748cde7743fa5a0f1a620a728b4f195bf7a1db4b9707b84',
  2: '18cfe9092fb099bdd8516caa47cb9e79905251de12e0949326e69598af5ffcd9',
  3: '1cc33007ab44684f40d1912578db2b4540f3104a8673d4e1cd6f2e026ac601ea',
  4: 'a4fcfd10456c27b3f68b7d0240b16705522c62d9feb88ef0ca9d6190bca058e3',
  5: '37c9aab9301b3879102c75a8fe6f4615cd35d88c81e69bd35e4ac30741b3de43',
  6: '773ed52eee1f711c0c51e44088237e0c98f7cff46e9773e5041d20f9d2ce9684',
}

/**
 * The digest of the whole StatefulSets of revision 1. Their fingerprint annotation covers all their
 * fields, and shows whether the spec has changed.
 */
const FROZEN_OBJECTS = '076ce32b9965ce9e7f119186dcc74954f11061e4ad0519c4af02a8d506f96368'

const TESTDATA = new URL('../testdata/', import.meta.url)

function specs(): Readonly<Record<string, Readonly<Record<string, unknown>>>> {
  const text = readFileSync(new URL('definitions/0.1.0-first.objects.yaml', TESTDATA), 'utf8')
  const objects = parseAllDocuments(text).map(
    (document) =>
      document.toJS() as { metadata: { name: string }; spec: Readonly<Record<string, unknown>> },
  )
  return Object.fromEntries(objects.map(({ metadata, spec }) => [metadata.name, spec]))
}

function statefulSetOf(spec: Readonly<Record<string, unknown>>, renderer: number): KubeObject {
  const { cluster, options } = observationOf({ story: '', spec, status: 'none' })
  return buildStatefulSet({ cluster, options, replicas: 3, token: UID, renderer })
}

function podsOf(spec: Readonly<Record<string, unknown>>, renderer = RENDERER_REVISION): unknown {
  const set = statefulSetOf(spec, renderer)
  expect(set.metadata.annotations?.[RENDERER_ANNOTATION]).toBe(String(renderer))
  const { template, volumeClaimTemplates } = set['spec'] as Readonly<Record<string, unknown>>
  return { template, volumeClaimTemplates }
}

const REVISIONS = Array.from({ length: RENDERER_REVISION }, (_, index) => index + 1)

test.each(REVISIONS)('renders the same pods of revision %i as every other operator', (revision) => {
  const rendered = Object.fromEntries(
    Object.entries(specs()).map(([name, spec]) => [name, podsOf(spec, revision)]),
  )
  const golden = new URL(`renderer/${revision}.yaml`, TESTDATA)
  const text = stringify(rendered, { lineWidth: 0, aliasDuplicateObjects: false })
  if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(golden, text)
  expect(text).toBe(readFileSync(golden, 'utf8'))
})

test('the StatefulSets of revision 1 are frozen whole', () => {
  const sets = Object.values(specs()).map((spec) => statefulSetOf(spec, 1))
  expect(createHash('sha256').update(canonicalJson(sets)).digest('hex')).toBe(FROZEN_OBJECTS)
})

test.each(REVISIONS.slice(1))('a template of revision %i is annotated with it', (revision) => {
  const { template } = podsOf({ version: '0.1.0' }, revision) as { template: KubeObject }
  expect(template.metadata.annotations?.[RENDERER_ANNOTATION]).toBe(String(revision))
})

test.each(REVISIONS)(
  'the pods of revision %i are frozen, because a change would make an operator upgrade restart every member',
  (revision) => {
    const file = readFileSync(new URL(`renderer/${revision}.yaml`, TESTDATA))
    expect(createHash('sha256').update(file).digest('hex')).toBe(FROZEN[revision])
  },
)

test("the pod template does not depend on the operator's version", () => {
  const text = canonicalJson(podsOf({ ...specs()['much'], version: '9.8.7' }))
  expect(text).toContain('9.8.7')
  expect(text).not.toContain(VERSION)
})
