// Checks the part of guarantee 7 that a simulation can check: every request gets a response soon
// after its deadline at the latest, whatever happens around its member.

import type { CompletedRequest } from '../workload.ts'
import { CheckFailure, type Checker } from './checker.ts'

/** How long after its deadline a request may still be waiting. */
const GRACE_MS = 250

export class ResponseDeadlines implements Checker {
  readonly name = 'answers'
  /** The longest time that any request has waited past its deadline. */
  worstMs = 0

  onResponse(completed: CompletedRequest): void {
    if (completed.isDisturbed) return
    const lateMs = completed.elapsedMs - completed.timeoutMs
    this.worstMs = Math.max(this.worstMs, lateMs)
    if (lateMs <= GRACE_MS) return
    const { via, request, timeoutMs } = completed
    const late = `${Math.round(lateMs)} ms after its deadline of ${timeoutMs} ms`
    throw new CheckFailure(this.name, `${request.type} via ${via.name} is answered ${late}`)
  }
}
