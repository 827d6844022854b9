// Reads the CRDs of crds/ for the generators in this directory. A comment of the form
// `# +key: value` is a marker, which the API server ignores and this module reads as a key.

import { readFileSync } from 'node:fs'
import { parse } from 'yaml'

interface Markers {
  /** The generated type is exported under this name. */
  readonly typeName?: string
  /** This TypeScript type describes an object whose fields the schema leaves open. */
  readonly typeScript?: string
  /** The operator applies this default when it reads a RaftCluster, so it is never stored. */
  readonly operatorDefault?: unknown
  /** The operator always writes these status fields, although the schema does not require them. */
  readonly alwaysSet?: readonly string[]
}

interface Rule {
  readonly message: string
  readonly fieldPath?: string
  /** This marker keeps a rule about earlier releases out of the reference. */
  readonly upgradeOnly?: boolean
}

export interface Schema extends Markers {
  readonly type?: string
  readonly format?: string
  readonly description?: string
  readonly default?: unknown
  readonly enum?: readonly (string | number | boolean)[]
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema
  readonly pattern?: string
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly minItems?: number
  readonly maxItems?: number
  readonly minProperties?: number
  readonly maxProperties?: number
  readonly 'x-kubernetes-validations'?: readonly Rule[]
}

export interface Crd {
  readonly kind: string
  readonly apiVersion: string
  readonly shortNames: readonly string[]
  readonly root: Schema
  readonly spec: Schema
  readonly status: Schema
}

const MARKER = /^( *)# \+(?=(?:typeName|typeScript|operatorDefault|alwaysSet|upgradeOnly): )/gm

export function readCrd(plural: string): Crd {
  return parseCrd(readFileSync(new URL(`../../crds/${plural}.yaml`, import.meta.url), 'utf8'))
}

export function parseCrd(source: string): Crd {
  const text = source.replaceAll(MARKER, '$1')
  const unknown = /# \+.*/.exec(text)
  if (unknown !== null) throw new Error(`a CRD has an unknown or misplaced marker: ${unknown[0]}`)
  const { group, names, versions } = parse(text).spec
  const root = versions[0].schema.openAPIV3Schema
  const { spec, status } = root.properties
  const apiVersion = `${group}/${versions[0].name}`
  return { kind: names.kind, apiVersion, shortNames: names.shortNames, root, spec, status }
}

export function defaultOf(schema: Schema): unknown {
  return schema.default ?? schema.operatorDefault
}
