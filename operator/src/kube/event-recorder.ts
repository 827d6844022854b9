// Records the events that users see in `kubectl describe`. Recording never fails or blocks. An
// event that cannot be written is counted and dropped, because reconciling matters more than
// reporting it.

import type { KubeObject } from '../api/kube-object.ts'

export interface RecordedEvent {
  /** The object that the event concerns. It needs a name, namespace and UID. */
  readonly regarding: KubeObject
  readonly type: 'Normal' | 'Warning'
  /** A machine-readable CamelCase word, such as `LeaderElected`. */
  readonly reason: string
  /** The action that was taken or attempted, in CamelCase, such as `Bootstrap`. */
  readonly action: string
  /** One sentence for users. */
  readonly message: string
  /** A link to the manual, which is kept if the message is truncated. */
  readonly pointer?: string | undefined
  /** Events with the same object, reason and member are written once in ten minutes. */
  readonly member?: string | undefined
}

export interface EventRecorder {
  record(event: RecordedEvent): void
}
