// Writes crd-types.gen.ts: the schemas of crds/ as TypeScript types. `make generate` runs it.

import { readFileSync, writeFileSync } from 'node:fs'
import { parse } from 'yaml'

interface Schema {
  readonly type?: string
  readonly enum?: readonly string[]
  readonly default?: unknown
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema
}

export const CRD_TYPES_PATH = new URL('crd-types.gen.ts', import.meta.url)

export function makeCrdTypes(): string {
  const types = ['raftclusters', 'raftbackups', 'raftbackupschedules'].map((name) => {
    const { spec } = parse(
      readFileSync(new URL(`../../../crds/${name}.yaml`, import.meta.url), 'utf8'),
    )
    return `export type ${spec.names.kind} = ${typeOf(spec.versions[0].schema.openAPIV3Schema, '')}\n`
  })
  return `// Written by \`make generate\` from crds/.\n\n${types.join('\n')}`
}

function typeOf(schema: Schema, indent: string): string {
  const { type, items, properties, additionalProperties, required = [] } = schema
  if (schema.enum && type === 'string') return schema.enum.map((word) => `'${word}'`).join(' | ')
  if (items) return `Array<${typeOf(items, indent)}>`
  if (additionalProperties) return `Record<string, ${typeOf(additionalProperties, indent)}>`
  if (properties) {
    const fields = Object.entries(properties).map(([name, field]) => {
      const mark = required.includes(name) || 'default' in field ? '' : '?'
      return `${indent}  ${name}${mark}: ${typeOf(field, `${indent}  `)}\n`
    })
    return `{\n${fields.join('')}${indent}}`
  }
  if (type === 'object') return 'unknown'
  return type === 'integer' ? 'number' : (type ?? 'string | number')
}

if (import.meta.main) writeFileSync(CRD_TYPES_PATH, makeCrdTypes())
