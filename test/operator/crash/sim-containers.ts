// Simulates the time that the container of a voter or a client pod takes to start and to stop, and
// its crashes. Unless `isSlow` is set, starting and stopping take no time.

import type { FakeApiStore, StoredObject } from '../../support/fake-api-store.ts'

/** After the container's start, raftbase listens first, and the program is ready later. */
const LISTENS_MS = 4000
const READY_MS = 15_000
/** The voters' containers start this far apart. */
const STAGGER_MS = 4000
/** A deleted pod serves during its preStop hook, and then shows its exited container for a while. */
const PRE_STOP_MS = 10_000
const GONE_MS = 12_000

interface Container {
  readonly ready?: boolean
  readonly restartCount?: number
  readonly state?: {
    readonly running?: { readonly startedAt: string }
    readonly terminated?: { readonly exitCode: number }
  }
}

export function containerOf(pod: StoredObject): Container {
  const status = pod['status'] as { readonly containerStatuses?: readonly Container[] }
  return status.containerStatuses?.[0] ?? {}
}

export class SimContainers {
  isSlow = false
  readonly #store: FakeApiStore

  constructor(store: FakeApiStore) {
    this.#store = store
  }

  mayStart({ metadata }: StoredObject): boolean {
    const ordinal = Number(metadata.name.split('-').at(-1))
    return this.#hasPassed(ordinal * STAGGER_MS, metadata['creationTimestamp'] as string)
  }

  listens(pod: StoredObject): boolean {
    return this.#hasPassed(LISTENS_MS, containerOf(pod).state?.running?.startedAt)
  }

  hasStarted(pod: StoredObject): boolean {
    return this.#hasPassed(READY_MS, containerOf(pod).state?.running?.startedAt)
  }

  /** Takes a deleted pod one step towards its end. */
  stop(pod: StoredObject): void {
    const since = pod.metadata.deletionTimestamp
    if (this.#hasPassed(GONE_MS, since)) {
      this.#store.patch(targetOf(pod), { metadata: { finalizers: null } })
    } else if (this.#hasPassed(PRE_STOP_MS, since)) {
      this.update(pod, { ready: false, state: { terminated: { exitCode: 0 } } })
    }
  }

  /** The program exits with an error, and the kubelet starts it again at once. */
  crash(pod: StoredObject, message = 'a crash'): void {
    const { restartCount = 0, state } = containerOf(pod)
    const now = this.#store.now().toISOString()
    this.update(pod, {
      restartCount: restartCount + 1,
      state: { running: { startedAt: now } },
      lastState: { terminated: { exitCode: 1, message, ...state?.running, finishedAt: now } },
    })
  }

  update(pod: StoredObject, fields: object): void {
    const containerStatuses = [{ name: 'member', ...containerOf(pod), ...fields }]
    this.#store.patch(targetOf(pod), { status: { containerStatuses } }, 'status')
  }

  #hasPassed(durationMs: number, since = ''): boolean {
    return !this.isSlow || this.#store.now().getTime() - Date.parse(since) >= durationMs
  }
}

function targetOf({ metadata: { name } }: StoredObject) {
  return { collection: 'v1/pods', namespace: 'prod', name }
}
