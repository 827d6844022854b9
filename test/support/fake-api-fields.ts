// Implements server-side apply as the API server does, for the kinds of fields that the operator
// uses: field ownership, removal of a field when its last owner omits it, and conflicts between
// managers. Lists are atomic, except for those in KEYED_LISTS and the sets of strings in SET_LISTS.

import { cloneJson, equalJson, isRecord, type Json } from './fake-api-json.ts'

/** Managers by field path. */
export type FieldOwners = Map<string, Set<string>>

const KEYED_LISTS: Readonly<Record<string, string>> = {
  'metadata.ownerReferences': 'uid',
  'status.conditions': 'type',
  'status.members': 'name',
  'spec.ports': 'port',
  'spec.template.spec.containers': 'name',
  'spec.template.spec.volumes': 'name',
}
const SET_LISTS: readonly string[] = ['metadata.finalizers']

/** Fields that identify the object or that the server sets. They have no owner. */
const UNOWNED = new Set([
  'apiVersion',
  'kind',
  'metadata.name',
  'metadata.namespace',
  'metadata.uid',
  'metadata.resourceVersion',
])

type Fields = Record<string, Json | undefined>

/** Applies `wanted` over a copy of `live`; `owners` is changed when there are no conflicts. */
export function applyFields(options: {
  readonly live: Fields
  readonly wanted: Fields
  readonly owners: FieldOwners
  readonly manager: string
  readonly force: boolean
}): { readonly live: Fields; readonly conflicts: readonly string[] } {
  const { owners, manager, force } = options
  const leavesLive = flatten(options.live)
  const leavesWanted = flatten(options.wanted)
  const conflicts: string[] = []
  for (const [path, { value }] of leavesWanted) {
    if (UNOWNED.has(path) || !isOwnedByOthers(owners.get(path), manager)) continue
    const live = leavesLive.get(path)
    if (live !== undefined && !equalJson(live.value, value)) conflicts.push(path)
  }
  if (conflicts.length > 0 && !force) return { live: options.live, conflicts }
  const contested = new Set(conflicts)
  for (const [path, managers] of owners) {
    if (managers.has(manager) && !leavesWanted.has(path)) {
      managers.delete(manager)
      if (managers.size === 0) {
        owners.delete(path)
        leavesLive.delete(path)
      }
    }
  }
  for (const [path, leaf] of leavesWanted) {
    leavesLive.set(path, leaf)
    if (UNOWNED.has(path)) continue
    const managers = contested.has(path) ? undefined : owners.get(path)
    if (managers === undefined) owners.set(path, new Set([manager]))
    else managers.add(manager)
  }
  return { live: unflatten(leavesLive.values()), conflicts: [] }
}

function isOwnedByOthers(managers: ReadonlySet<string> | undefined, manager: string): boolean {
  return managers !== undefined && managers.size > (managers.has(manager) ? 1 : 0)
}

/** An atomic value and its path. */
interface Leaf {
  readonly parts: readonly Part[]
  readonly value: Json | undefined
}

/** A field name, the key of an item in a keyed list, or an item of a set. */
type Part = string | { readonly key: string } | { readonly item: string }

/**
 * A field path. All objects of a kind have the same paths, so each one is built once and cached.
 */
class Place {
  /**
   * The path with keys as `[key]` and items as `{item}`. A dot in a field name is replaced by
   * SEPARATOR.
   */
  readonly path: string
  /** The path without keys and items, as used in KEYED_LISTS and SET_LISTS. */
  readonly plain: string
  readonly parts: readonly Part[]
  readonly #fields = new Map<string, Place>()
  readonly #entries = new Map<Json | undefined, Place>()

  constructor({ path, plain, parts }: Pick<Place, 'path' | 'plain' | 'parts'>) {
    this.path = path
    this.plain = plain
    this.parts = parts
  }

  field(name: string): Place {
    let place = this.#fields.get(name)
    if (place === undefined) {
      const part = name.replaceAll('.', SEPARATOR)
      const below = (above: string): string => (above === '' ? part : `${above}.${part}`)
      const parts = [...this.parts, name]
      place = new Place({ path: below(this.path), plain: below(this.plain), parts })
      this.#fields.set(name, place)
    }
    return place
  }

  /** Returns the path of an item: by its key in a keyed list, and by its value in a set. */
  entry(kind: 'key' | 'item', value: Json | undefined): Place {
    let place = this.#entries.get(value)
    if (place === undefined) {
      const shown = JSON.stringify(value)
      const path = kind === 'key' ? `${this.path}.[${shown}]` : `${this.path}.{${shown}}`
      const parts = [...this.parts, kind === 'key' ? { key: shown } : { item: shown }]
      place = new Place({ path, plain: this.plain, parts })
      this.#entries.set(value, place)
    }
    return place
  }
}

const ROOT = new Place({ path: '', plain: '', parts: [] })

/** Returns the leaves by path. */
function flatten(fields: Fields): Map<string, Leaf> {
  const leaves = new Map<string, Leaf>()
  addLeaves(leaves, ROOT, fields)
  return leaves
}

function addLeaves(leaves: Map<string, Leaf>, place: Place, value: Json | undefined): void {
  if (value === undefined) return
  const key = Array.isArray(value) ? KEYED_LISTS[place.plain] : undefined
  const names = isRecord(value) ? Object.keys(value) : undefined
  if (Array.isArray(value) && key !== undefined) {
    for (const item of value) {
      if (isRecord(item)) addLeaves(leaves, place.entry('key', item[key]), item)
    }
  } else if (Array.isArray(value) && SET_LISTS.includes(place.plain)) {
    for (const item of value) {
      const { path, parts } = place.entry('item', item)
      leaves.set(path, { parts, value: item })
    }
  } else if (names !== undefined && names.length > 0) {
    for (const name of names) addLeaves(leaves, place.field(name), (value as Fields)[name])
  } else {
    leaves.set(place.path, { parts: place.parts, value })
  }
}

/** Replaces a dot in a field name. */
const SEPARATOR = '\u0001'

function unflatten(leaves: Iterable<Leaf>): Fields {
  const root: Fields = {}
  const items = new Map<Json[], Map<string, Fields>>()
  for (const { parts, value } of leaves) {
    let at: Json | undefined = root
    for (let i = 0; i < parts.length; i += 1) {
      const part = parts[i]!
      const next = parts[i + 1]
      if (typeof part !== 'string') {
        if (!Array.isArray(at)) break
        if ('item' in part) at.push(value ?? null)
        else at = itemOf(items, at, part.key)
      } else if (isRecord(at)) {
        if (next !== undefined) at = at[part] ??= typeof next === 'string' ? {} : []
        // An empty object does not replace an existing object.
        else if (!isRecord(value) || !isRecord(at[part])) at[part] = cloneJson(value)
      }
    }
  }
  return root
}

function itemOf(items: Map<Json[], Map<string, Fields>>, list: Json[], key: string): Fields {
  let known = items.get(list)
  if (known === undefined) items.set(list, (known = new Map()))
  let item = known.get(key)
  if (item === undefined) {
    item = {}
    known.set(key, item)
    list.push(item)
  }
  return item
}
