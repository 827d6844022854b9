// Generates random specs from the RaftCluster schema, with every field, empty values, repeated
// keys, and every spelling of quantities and durations. A part that the schema's rules refuse is
// generated again. A field with an unknown pattern is an error, so that new fields are not
// forgotten.

import type { Prng } from '../../../lib/prng.ts'
import type { ApiResponse } from '../../support/api-server.ts'

type Json = Readonly<Record<string, unknown>>

/** A refused part is generated this many times before it is left out. */
const TRIES_MAX = 20

export interface Schema {
  readonly type?: string
  readonly enum?: readonly unknown[]
  readonly pattern?: string
  readonly minLength?: number
  readonly maxLength?: number
  readonly minimum?: number
  readonly maximum?: number
  readonly maxItems?: number
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema
  readonly items?: Schema
  readonly 'x-kubernetes-int-or-string'?: boolean
  readonly 'x-kubernetes-preserve-unknown-fields'?: boolean
}

const TIMES = ['10ms', '100ms', '0100ms', '1000ms', '1s', '2s', '5000ms', '10s', '050s'] as const
const NAMES = ['key', 'other-key'] as const

/** Valid strings for the fields that have their own rules, by field name. */
const BY_NAME: Readonly<Record<string, readonly string[]>> = {
  version: ['0.1.0', '0.2.0', '0.2.0-rc.1', '10.20.30'],
  clusterDomain: ['cluster.local', 'k8s.example.org', 'x'],
  repository: ['raftbase/member', 'registry.example.org:5000/a/b', 'x'],
  heartbeatInterval: TIMES,
  electionTimeout: TIMES,
  name: NAMES,
  claimName: NAMES,
  region: NAMES,
  kmsKeyId: NAMES,
  dnsNames: ['store.example.org', '*.example.org'],
  ipAddresses: ['10.0.0.1', 'FD00::01'],
  // A storage class cannot be corrected later, so these must be valid.
  storageClassName: ['standard', 'fast.example.org', '1'],
  duration: ['1h', '2160h', '87600h'],
  interval: ['50ms', '1s', '10m'],
  retention: ['1h', '1h30m', '90m', '3600s', '1000', '1', '2160h', '87600h'],
}

/** Numbers as people write them, and amounts of memory. A CPU or a volume takes any of them. */
const QUANTITIES = [
  1,
  2,
  1073741824,
  2147483648,
  ...words(`
  0 0.7 1.4 700m 1400m .5 2. +1 0.1 1e3 1E0 12e-1 1500000u
  1Gi 1024Mi 1.5Gi 0.7Gi 2G 2000M 1e9 3E9 4294967296 300Mi 0.001Ti`),
]

/** The list is short so that values repeat. */
const TEXTS = [
  '',
  'a',
  'b',
  'disk',
  'x1',
  'example.org/team',
  'topology.kubernetes.io/zone',
  'Größe 🎉',
] as const
const RESOURCES = [
  'cpu',
  'memory',
  'ephemeral-storage',
  'example.org/gpu',
  'hugepages-2Mi',
] as const

function words(text: string): readonly string[] {
  return text.trim().split(/\s+/)
}

/** Returns a random spec that the API server accepts. `create` submits each attempt. */
export async function acceptedSpec(
  schema: Schema,
  options: { readonly prng: Prng; readonly create: (spec: Json) => Promise<ApiResponse> },
): Promise<Json> {
  const { prng, create } = options
  let spec = objectOf(schema, prng)
  for (let tries = 1; tries <= 2 * TRIES_MAX; tries += 1) {
    const answer = await create(spec)
    if (answer.status === 201) return spec
    const parts = refusedParts(answer)
    const said = `${String(answer.body['message'])}\n${JSON.stringify(spec, undefined, 1)}`
    if (parts.length === 0) throw new Error(said)
    const changed = parts.map((name) => {
      const part = schema.properties?.[name]
      if (part === undefined) throw new Error(`spec.${name} is in no schema: ${said}`)
      return [name, tries < TRIES_MAX ? valueOf(part, name, prng) : undefined]
    })
    spec = { ...spec, ...(Object.fromEntries(changed) as Json) }
  }
  throw new Error(`no spec is accepted: ${JSON.stringify(spec, undefined, 1)}`)
}

/**
 * Returns the top-level spec fields that the response names. A rule about several fields names one
 * in its message.
 */
function refusedParts({ body }: ApiResponse): readonly string[] {
  const { causes = [] } = (body['details'] ?? {}) as {
    readonly causes?: readonly { readonly field?: string; readonly message?: string }[]
  }
  const named = causes.flatMap(({ field = '', message = '' }) =>
    [field, message].map((text) => /\bspec\.(\w+)/.exec(text)?.[1]).find(Boolean),
  )
  return [...new Set(named)].filter((name) => name !== undefined)
}

function objectOf({ properties = {}, required = [] }: Schema, prng: Prng): Json {
  const fields = Object.entries(properties).flatMap(([name, field]) => {
    if (required.includes(name)) return [[name, valueOf(field, name, prng)]]
    if (prng.next(5) >= 2) return []
    // Null stands for YAML that names a field without a value.
    return [[name, prng.next(20) === 0 ? null : valueOf(field, name, prng)]]
  })
  return Object.fromEntries(fields) as Json
}

function valueOf(schema: Schema, name: string, prng: Prng): unknown {
  const { type, minimum = 0, maximum = 100_000 } = schema
  if (schema.enum !== undefined) return pick(schema.enum, prng)
  if (schema['x-kubernetes-int-or-string'] === true) return pick(QUANTITIES, prng)
  if (schema['x-kubernetes-preserve-unknown-fields'] === true) return affinity(prng)
  if (schema.additionalProperties !== undefined) {
    return mapOf(schema.additionalProperties, name, prng)
  }
  if (type === 'object') return objectOf(schema, prng)
  if (type === 'boolean') return prng.next(2) === 1
  if (type === 'integer') return pick([minimum, minimum + 1, 60, 600, maximum], prng)
  if (type === 'array') return listOf(schema.items!, name, prng, schema.maxItems)
  return textOf(schema, name, prng)
}

function textOf({ pattern, minLength = 0 }: Schema, name: string, prng: Prng): string {
  const known = BY_NAME[name]
  if (known !== undefined) return pick(known, prng)
  if (pattern !== undefined && name === 'key') return pick(NAMES, prng)
  if (pattern !== undefined) throw new Error(`no texts are known for ${name} with ${pattern}`)
  return pick(
    TEXTS.filter(({ length }) => length >= minLength),
    prng,
  )
}

function mapOf(schema: Schema, name: string, prng: Prng): Json {
  if (name === 'digests') {
    return Object.fromEntries(BY_NAME['version']!.map((key) => [key, `sha256:${'a'.repeat(64)}`]))
  }
  const keys = name === 'requests' || name === 'limits' ? RESOURCES : TEXTS.slice(1)
  const chosen = keys.filter(() => prng.next(4) === 0)
  return Object.fromEntries(chosen.map((key) => [key, valueOf(schema, key, prng)]))
}

function listOf(items: Schema, name: string, prng: Prng, maximum = 4): readonly unknown[] {
  return Array.from({ length: prng.next(Math.min(4, maximum)) }, () => valueOf(items, name, prng))
}

/**
 * Returns a pod affinity. The schema does not validate it, but the API server does when the
 * StatefulSet is written.
 */
function affinity(prng: Prng): unknown {
  const some = <Value>(value: () => Value): Value[] =>
    Array.from({ length: prng.next(4) }, () => value())
  const maybe = (field: string, value: () => unknown): Json =>
    prng.next(2) === 0 ? {} : { [field]: value() }
  const expression = (): Json => {
    const operator = pick(['In', 'NotIn', 'Exists', 'DoesNotExist'], prng)
    const values = operator.endsWith('In')
      ? { values: ['a', ...some(() => 'b')] }
      : maybe('values', () => [])
    return { key: pick(['disk', 'zone'], prng), operator, ...values }
  }
  const nodeTerm = (): Json => ({
    ...maybe('matchExpressions', () => some(expression)),
    ...maybe('matchFields', () => []),
  })
  const podTerm = (): Json => ({
    topologyKey: pick(['kubernetes.io/hostname', 'topology.kubernetes.io/zone'], prng),
    ...maybe('labelSelector', () => ({
      ...maybe('matchExpressions', () => some(expression)),
      ...maybe('matchLabels', () => pick([{}, { app: 'x' }, { app: '' }], prng)),
    })),
    ...maybe('namespaces', () => some(() => 'default')),
    ...maybe('namespaceSelector', () => ({})),
  })
  const weight = () => pick([1, 50, 100], prng)
  const pods = (): Json => ({
    ...maybe(PREFERRED, () => some(() => ({ weight: weight(), podAffinityTerm: podTerm() }))),
    ...maybe(REQUIRED, () => some(podTerm)),
  })
  if (prng.next(12) === 0) return pick(MISTAKES, prng)
  return {
    ...maybe('nodeAffinity', () => ({
      ...maybe(PREFERRED, () => some(() => ({ weight: weight(), preference: nodeTerm() }))),
      ...maybe(REQUIRED, () => ({ nodeSelectorTerms: [nodeTerm(), ...some(nodeTerm)] })),
    })),
    ...maybe('podAffinity', pods),
    ...maybe('podAntiAffinity', pods),
  }
}

const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution'
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution'

/** Common mistakes in an affinity, which no pod accepts. */
const MISTAKES: readonly Json[] = [
  { nodeAffinty: {} },
  { podAntiAffinity: { [REQUIRED]: 5, [PREFERRED]: 'x' } },
  { podAntiAffinity: [] },
  { nodeAffinity: { [REQUIRED]: [{ key: 'disk' }] } },
  { podAffinity: null },
]

function pick<Value>(values: readonly Value[], prng: Prng): Value {
  return values[prng.next(values.length)]!
}
