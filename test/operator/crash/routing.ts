// Follows which pods the client Service routes to, to check that a planned change drains them first.

import type { StoredObject } from '../../support/fake-api-store.ts'
import { KEY, type Scene } from './scene.ts'
import { isRunning } from './sim-kubernetes.ts'

const SERVICE = { collection: 'v1/services', namespace: KEY.namespace, name: `${KEY.name}-client` }
/** The operator waits five seconds, which its clock may round. */
const DRAIN_MS = 4000
/** The operator may not know yet that a member serves, if it has served for less than this. */
const UNNOTICED_MS = 15_000

export class Routing {
  readonly #world: Scene
  /** The pods whose members serve, by UID. */
  #serving = new Map<string, { name: string; sinceMs: number; routedAtMs: number }>()

  constructor(world: Scene) {
    this.#world = world
  }

  sample(): void {
    const { kubernetes, members, store, nowMs } = this.#world
    const spec = store.find(SERVICE)?.['spec'] as { selector: object } | undefined
    const pods = kubernetes.pods().filter((pod) => {
      const { name, deletionTimestamp } = pod.metadata
      return isRunning(pod) && deletionTimestamp === undefined && members.isVoting(name)
    })
    const entries = (members.leader === undefined ? [] : pods).map((pod) => {
      const { name, uid } = pod.metadata
      const { sinceMs = nowMs, routedAtMs = nowMs } = this.#serving.get(uid) ?? {}
      const isRouted = isSelected(pod, spec?.selector ?? {})
      return [uid, { name, sinceMs, routedAtMs: isRouted ? nowMs : routedAtMs }] as const
    })
    this.#serving = new Map(entries)
  }

  /** Returns the members that could still have had clients at the last sample. */
  withClients(): readonly string[] {
    const { nowMs } = this.#world
    return [...this.#serving.values()]
      .filter((pod) => nowMs - pod.sinceMs > UNNOTICED_MS && nowMs - pod.routedAtMs < DRAIN_MS)
      .map(({ name }) => name)
  }

  /** Returns the serving members that the Service does not route to. */
  unrouted(): readonly string[] {
    const { nowMs } = this.#world
    return [...this.#serving.values()].flatMap((pod) => (pod.routedAtMs < nowMs ? pod.name : []))
  }
}

function isSelected({ metadata }: StoredObject, selector: object): boolean {
  const labels = metadata['labels'] as Readonly<Record<string, string>>
  return Object.entries(selector).every(([key, value]) => labels[key] === value)
}
