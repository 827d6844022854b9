// Tests that an upgrade of the CustomResourceDefinition loses no stored data. On a real API server,
// objects created under an earlier definition are read, changed and given a status under the
// current one. testdata/definitions has one file for each definition that was ever published.

import { readdirSync, readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { compareVersions } from '../../lib/compare-versions.ts'
import { SeededPrng } from '../../lib/prng.ts'
import { type ApiResponse, ApiServer, hasApiServer, NO_WATCH_CACHE } from '../support/api-server.ts'
import { eventually } from '../support/eventually.ts'
import { IS_NIGHTLY } from '../support/nightly.ts'
import { acceptedSpec, type Schema } from './support/random-specs.ts'
import { adminClientOf } from './support.ts'
import type { KubeObject } from '../../operator/src/api/kube-object.ts'
import { STATUS_FIELD_MANAGER } from '../../operator/src/api/labels.ts'
import { RAFT_CLUSTERS } from '../../operator/src/api/resource-types.ts'
import { readRaftCluster } from '../../operator/src/api/validate.ts'
import { writeStatus } from '../../operator/src/reconcile/write-status.ts'

type Json = Readonly<Record<string, unknown>>

const ROOT = new URL('../../', import.meta.url)
const PATH = '/apis/raftbase.io/v1alpha1/namespaces/default/raftclusters'
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions'
const NAME = 'raftclusters.raftbase.io'
const MERGE = 'application/merge-patch+json'
const TODAY = parse(readFileSync(new URL('crds/raftclusters.yaml', ROOT), 'utf8')) as Json

const FOLDER = new URL('test/operator/testdata/definitions/', ROOT)
const EARLIER = readdirSync(FOLDER)
  .filter((file) => file.endsWith('.yaml') && !file.endsWith('.objects.yaml'))
  .map((file) => file.replace(/\.yaml$/, ''))

const CAN_RUN = hasApiServer('upgrades of the definition on a real API server')

function read(name: string): Json {
  return parse(readFileSync(new URL(name, FOLDER), 'utf8')) as Json
}

function objectsOf(name: string): readonly Json[] {
  const text = readFileSync(new URL(`${name}.objects.yaml`, FOLDER), 'utf8')
  return parseAllDocuments(text).map((document) => document.toJS() as Json)
}

function schemaOf(definition: Json, part: 'spec' | 'status'): Schema {
  const [version] = (definition['spec'] as { versions: readonly Json[] }).versions
  const { openAPIV3Schema } = version!['schema'] as { openAPIV3Schema: Schema }
  return openAPIV3Schema.properties![part]!
}

/** The number of specs that are generated from the earlier schema. */
const RANDOM_SPECS = IS_NIGHTLY ? 40 : 3

/**
 * Adds a mark that distinguishes this definition from earlier ones once the server publishes it.
 */
function marked(definition: Json, mark: string): Json {
  const copy = structuredClone(definition) as {
    spec: { versions: { schema: { openAPIV3Schema: { description: string } } }[] }
  }
  for (const { schema } of copy.spec.versions) schema.openAPIV3Schema.description += ` (${mark})`
  return copy
}

/** A value that a schema accepts, with every field that it knows. */
function sampleOf(schema: Json): unknown {
  const { type, format, properties = {}, items } = schema
  if (Array.isArray(schema['enum'])) return schema['enum'][0]
  switch (type) {
    case 'object':
      return Object.fromEntries(
        Object.entries(properties as Json).map(([name, child]) => [name, sampleOf(child as Json)]),
      )
    case 'array':
      return [sampleOf(items as Json)]
    case 'integer':
      return 1
    case 'boolean':
      return true
    default:
      return format === 'date-time' ? '2026-01-02T03:04:05Z' : 'Sample'
  }
}

let server: ApiServer

beforeAll(async () => {
  if (CAN_RUN) server = await ApiServer.start(NO_WATCH_CACHE)
})

afterAll(() => server?.stop())

async function get(name: string): Promise<Json> {
  return (await server.request('GET', `${PATH}/${name}`)).body
}

function setStatus(name: string, status: Json): Promise<ApiResponse> {
  return server.request('PATCH', `${PATH}/${name}/status`, { body: { status }, contentType: MERGE })
}

const WARNING = {
  phase: 'Degraded',
  placement: { survives: 'Node', message: 'it survives a node' },
  notices: [{ reason: 'PoorPlacement', message: 'move it' }],
  failingPod: 'demo-0',
  lowSpace: [{ member: 'demo-0', resource: 'Quota' }],
} as const

/** A status with every field and every kind of notice that a definition knows. */
function fullStatusOf(definition: Json): Json {
  const schema = schemaOf(definition, 'status')
  const reasons = schema.properties!['notices']?.items?.properties?.['reason']?.enum
  const notices = reasons?.map((reason) => ({ reason, member: 'demo-0', message: 'Sample' }))
  return { ...(sampleOf(schema as Json) as Json), ...(notices && { notices }) }
}

const EVERY_FIELD = fullStatusOf(TODAY)
const BARE = { observedGeneration: 1, phase: 'Healthy' }

/** Creates a copy of `object`, writes a status as the operator does, and returns the stored one. */
async function writeWarning(object: Json, name: string, status: Json = WARNING): Promise<unknown> {
  const { body } = await server.request('POST', PATH, { body: { ...object, metadata: { name } } })
  const context = { api: adminClientOf(server), signal: new AbortController().signal }
  return (await writeStatus(readRaftCluster(body as KubeObject)!, status, context))['status']
}

/** Returns what is stored after the operator has twice removed fields that another tool wrote. */
async function writeOverRestored(
  object: Json,
  name: string,
  status: Json,
): Promise<readonly unknown[]> {
  await server.must('POST', PATH, { body: { ...object, metadata: { name } } })
  const context = { api: adminClientOf(server), signal: new AbortController().signal }
  const write = async (next: Json) =>
    (await writeStatus(readRaftCluster((await get(name)) as KubeObject)!, next, context))['status']
  const { operation, members, conditions } = status
  const restored = { ...BARE, operation, members, conditions }
  expect((await setStatus(name, restored)).status).toBe(200)
  const withLeftovers = await write(BARE)
  // An older operator has taken over a required field, so removing it leaves an invalid status.
  expect((await setStatus(name, restored)).status).toBe(200)
  const changed = (conditions as readonly Json[]).map((one) => ({ ...one, message: 'changed' }))
  const older = { ...BARE, conditions: changed }
  const head = { apiVersion: object['apiVersion'], kind: object['kind'] } as KubeObject
  await context.api.applyStatus(
    RAFT_CLUSTERS,
    { ...head, metadata: { namespace: 'default', name }, status: older },
    { fieldManager: STATUS_FIELD_MANAGER, force: true },
  )
  return [withLeftovers, await write(BARE)]
}

async function openApi(): Promise<Json> {
  return (await server.request('GET', '/openapi/v3/apis/raftbase.io/v1alpha1')).body
}

describe.each(EARLIER)('from the definition %s', (earlier) => {
  const objects = objectsOf(earlier)
  const names = objects.map((object) => (object['metadata'] as { name: string }).name)
  const status = fullStatusOf(read(`${earlier}.yaml`))
  const mark = `[after ${earlier}]`
  let before: readonly Json[] = []
  let specs: readonly Json[] = []
  let warnedEarlier: unknown
  let restoredEarlier: unknown
  // The operator may be upgraded before the definition of a recent release is.
  const isRecent = compareVersions(earlier, '0.5.0') >= 0

  /** Validates in a dry run, so that no invalid field is tolerated because it is already stored. */
  const isTaken = async (spec: Json): Promise<ApiResponse> =>
    await server.request('POST', `${PATH}?fieldValidation=Strict&dryRun=All`, {
      body: { ...objects[0], metadata: { name: 'new' }, spec },
    })

  const randomSpecs = async (): Promise<readonly Json[]> => {
    const schema = schemaOf(read(`${earlier}.yaml`), 'spec')
    const prng = new SeededPrng(1)
    const found: Json[] = []
    while (found.length < RANDOM_SPECS) {
      found.push(await acceptedSpec(schema, { prng, create: isTaken }))
    }
    return found
  }

  beforeAll(async () => {
    if (!CAN_RUN) return
    const made = await server.request('POST', DEFINITIONS, { body: read(`${earlier}.yaml`) })
    if (made.status !== 201) throw new Error(String(made.body['message']))
    await eventually('the resource to be served', async () =>
      (await server.request('GET', PATH)).status === 200 ? true : undefined,
    )
    for (const object of objects) {
      const created = await server.request('POST', `${PATH}?fieldValidation=Strict`, {
        body: object,
      })
      if (created.status !== 201) throw new Error(String(created.body['message']))
    }
    for (const name of names) {
      const told = await setStatus(name, status)
      if (told.status !== 200) throw new Error(String(told.body['message']))
    }
    before = await Promise.all(names.map(get))
    specs = await randomSpecs()
    warnedEarlier = await writeWarning(objects[0]!, 'earlier', isRecent ? EVERY_FIELD : WARNING)
    restoredEarlier = await writeOverRestored(objects[0]!, 'restored-earlier', status).catch(String)
    const { resourceVersion } = (await server.request('GET', `${DEFINITIONS}/${NAME}`)).body[
      'metadata'
    ] as { resourceVersion: string }
    const metadata = { ...(TODAY['metadata'] as Json), resourceVersion }
    const replaced = await server.request('PUT', `${DEFINITIONS}/${NAME}`, {
      body: { ...marked(TODAY, mark), metadata },
    })
    if (replaced.status !== 200) throw new Error(String(replaced.body['message']))
    await eventually('today’s definition to be in force', async () =>
      JSON.stringify(await openApi()).includes(mark) ? true : undefined,
    )
  })

  // Deleting the definition deletes its objects.
  afterAll(async () => {
    if (!CAN_RUN) return
    await server.must('DELETE', `${DEFINITIONS}/${NAME}`)
    const isGone = async () =>
      (await server.request('GET', `${DEFINITIONS}/${NAME}`)).status === 404
    await eventually('the definition to go', async () => (await isGone()) || undefined)
  })

  test('the sample objects use every field of the spec', () => {
    const { properties = {} } = schemaOf(read(`${earlier}.yaml`), 'spec')
    const used = new Set(objects.flatMap(({ spec }) => Object.keys(spec as Json)))
    expect(Object.keys(properties).filter((name) => !used.has(name))).toEqual([])
  })

  describe.runIf(CAN_RUN)('to the current one', () => {
    test('every version that objects are stored in is still served', async () => {
      const definition = (await server.request('GET', `${DEFINITIONS}/${NAME}`)).body
      const { storedVersions } = definition['status'] as { storedVersions: readonly string[] }
      const { versions } = definition['spec'] as { versions: readonly { name: string }[] }
      const served = versions.map(({ name }) => name)
      expect(storedVersions.filter((name) => !served.includes(name))).toEqual([])
    })

    test('stored objects read as before, except for new defaults', async () => {
      for (const [i, name] of names.entries()) {
        const { metadata, spec, status: told } = before[i] as Record<string, Json>
        expect(await get(name)).toMatchObject({
          metadata: { uid: metadata!['uid'] },
          spec,
          status: told,
        })
      }
    })

    test('the original manifest can be applied again and changed', async () => {
      for (const [i, name] of names.entries()) {
        const text = JSON.stringify(objects[i])
        await server.mustKubectl(['apply', '--server-side', '--force-conflicts', '-f', '-'], text)
        const touched = await server.request('PATCH', `${PATH}/${name}?fieldValidation=Strict`, {
          body: { metadata: { annotations: { touched: 'yes' } }, spec: { paused: i === 0 } },
          contentType: MERGE,
        })
        expect([touched.status, touched.body['message']]).toEqual([200, undefined])
      }
    })

    test('every spec that was accepted still is', async () => {
      for (const spec of specs) {
        const answer = await isTaken(spec)
        expect([answer.status, answer.body['message'], spec]).toEqual([201, undefined, spec])
      }
    })

    test('the operator stores the details of a warning only once the definition has them', async () => {
      expect(warnedEarlier).toEqual(isRecent ? status : { phase: 'Degraded' })
      expect(await writeWarning(objects[0]!, 'current')).toEqual({
        ...WARNING,
        observedGeneration: -1,
      })
    })

    test('the operator removes fields of the status that another tool has written', async () => {
      expect(restoredEarlier).toEqual([BARE, BARE])
      expect(await writeOverRestored(objects[0]!, 'restored', status)).toEqual([BARE, BARE])
    })

    test('an older operator can still write its whole status', async () => {
      for (const name of names) {
        const told = await setStatus(name, { ...status, ready: '2/3' })
        expect([told.status, told.body['message']]).toEqual([200, undefined])
        expect((await get(name))['status']).toMatchObject({ ...status, ready: '2/3' })
      }
    })
  })
})
