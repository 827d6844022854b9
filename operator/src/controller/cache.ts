// The read side of an informer: the indexed objects of one type, as the watch last reported them.
// Reads are synchronous and never fail. They may lag the API server by the delay of the watch, so
// code that is about to destroy something queries the server again. Objects are shared and must not
// be mutated.

import type { KubeObject, ObjectKey, ResourceType } from '../api/kube-object.ts'

export interface ObjectCache {
  /**
   * True once the first list is complete in the namespaces that this process may read. Until then,
   * every object seems absent.
   */
  readonly hasSynced: boolean

  get(key: ObjectKey): KubeObject | undefined

  /** Lists the objects of one namespace, or of all, sorted by name within a namespace. */
  list(namespace?: string): readonly KubeObject[]

  /** Lists the objects with any owner reference to this UID, sorted by name. */
  byOwner(uid: string): readonly KubeObject[]

  /**
   * Lists a namespace's objects with this label value, sorted by name. The informer must index the
   * label.
   */
  byLabel(query: {
    readonly namespace: string
    readonly label: string
    readonly value: string
  }): readonly KubeObject[]
}

export interface CacheSet {
  /** Returns the cache of a watched type. Requesting any other type is a bug. */
  of(type: ResourceType): ObjectCache
}
