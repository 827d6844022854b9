// The API server refuses a status that exceeds a limit of its definition, and then every reconcile
// fails. The operator therefore truncates any text from pods, nodes and members.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { plan } from '../../../operator/src/reconcile/plan.ts'
import { DEFINITION } from '../support/installed-kinds.ts'
import { observationOf, type Scene } from '../support/observation.ts'

interface Schema {
  readonly maxLength?: number
  readonly maxItems?: number
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
}

const STATUS = (
  parse(readFileSync(DEFINITION, 'utf8')) as {
    spec: { versions: { schema: { openAPIV3Schema: Schema } }[] }
  }
).spec.versions[0]!.schema.openAPIV3Schema.properties!['status']!

/** Returns the paths of the values that are too long. */
function excesses(value: unknown, schema: Schema | undefined, path: string): readonly string[] {
  if (schema === undefined) return [`${path} is not in the definition`]
  const { maxLength = Infinity, maxItems = Infinity } = schema
  if (typeof value === 'string') return value.length > maxLength ? [path] : []
  if (Array.isArray(value)) {
    const inner = value.flatMap((item, index) => excesses(item, schema.items, `${path}[${index}]`))
    return value.length > maxItems ? [path, ...inner] : inner
  }
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, field]) =>
    excesses(field, schema.properties?.[name], `${path}.${name}`),
  )
}

const LONG = 'no such image, or no right to it; '.repeat(250)
const VERSIONS = ['0.2.0-nightly.20261223.1a2b3c4d5', '0.1.9-nightly.20261222.5d4c3b2a1']
const NINE = Array.from({ length: 9 }, (_, ordinal) => ordinal)

test.each<[string, Partial<Scene>]>([
  [
    'pods that cannot start say a lot',
    {
      pod: Object.fromEntries(
        NINE.map((ordinal) => [
          ordinal,
          { container: 'waiting', reason: 'ErrImagePull'.repeat(9), message: LONG },
        ]),
      ),
    },
  ],
  [
    'members find their data damaged, and say a lot',
    {
      member: Object.fromEntries(
        NINE.slice(0, 4).map((ordinal) => [
          ordinal,
          { state: 'parked', dataDirectory: { state: 'Corrupt', detail: LONG } },
        ]),
      ),
    },
  ],
  [
    'members run two versions with long names',
    { member: Object.fromEntries(NINE.map((at) => [at, { version: VERSIONS[at % 2]! }])) },
  ],
  [
    'the API server refuses something at length',
    { rejection: { what: 'x', message: LONG.repeat(9) } },
  ],
])('a status stays within its limits when %s', (story, scene) => {
  const { status } = plan(observationOf({ story, spec: { replicas: 9 }, ...scene }))
  expect(excesses(status, STATUS, 'status')).toEqual([])
})
