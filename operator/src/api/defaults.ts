// Fills in the defaults of a RaftCluster's spec, which come from crds/raftclusters.yaml. The API
// server stores most of them. This module adds those of optional sections, and those of fields
// that the installed CRD does not have yet.

import { SPEC_DEFAULTS } from './crd-defaults.gen.ts'
import type { RaftClusterSpec } from './crd-types.gen.ts'

interface Defaults {
  /** This value replaces an absent one. */
  readonly value?: unknown
  readonly fields?: Readonly<Record<string, Defaults>>
  /** These defaults apply to each element of a list or map. */
  readonly each?: Defaults
}

/** Fills in the absent fields. `spec` must conform to the schema, and is not changed. */
export function withDefaults(spec: unknown): RaftClusterSpec {
  return filled(spec ?? {}, SPEC_DEFAULTS) as RaftClusterSpec
}

function filled(given: unknown, { value, fields, each }: Defaults): unknown {
  const own = given ?? value
  if (typeof own !== 'object' || own === null) return own
  if (Array.isArray(own)) return own.map((element) => filled(element, each ?? {}))
  const result: Record<string, unknown> = { ...own }
  for (const name of Object.keys(fields ?? own)) {
    const field = filled(result[name], fields?.[name] ?? each ?? {})
    if (field !== undefined) result[name] = field
  }
  return result
}
