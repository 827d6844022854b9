// gRPC's standard health service. Any member that responds reports SERVING.

import { decodeHealthCheckRequest, type HealthCheckRequest } from '../../../wire/health.gen.ts'
import type { Call, CallHandler } from '../../../net/grpc/connection.ts'
import { failureStatus } from '../error-map.ts'
import type { LongLivedCall, Services } from '../service-context.ts'
import { status, type Status } from '../../../net/grpc/status.ts'
import { newMessage, unary } from '../unary.ts'

const STATUS = 1 << 3
const SERVING = 1
const SERVICE_UNKNOWN = 3

export const check = unary<HealthCheckRequest>({
  decode: decodeHealthCheckRequest,
  begin(call) {
    // Only the member as a whole has a health status. Its individual services have none.
    if (call.request.service !== '') {
      call.end(status('notFound', 'unknown service'))
      return
    }
    const w = newMessage()
    w.byte(STATUS)
    w.byte(SERVING)
    call.respond(w)
  },
})

export function watchHealth(call: Call, services: Services): CallHandler {
  return new HealthWatch(call, services)
}

/** Sends the status once, because it does not change until the member stops and ends the call. */
class HealthWatch implements CallHandler, LongLivedCall {
  readonly #call: Call
  readonly #services: Services
  readonly needsLeader = false
  readonly isLocal = true
  #isOver = false
  needsMessage = true

  constructor(call: Call, services: Services) {
    this.#call = call
    this.#services = services
    services.longLived.add(this)
  }

  message(bytes: Uint8Array): void {
    if (this.#isOver || !this.needsMessage) return
    this.needsMessage = false
    try {
      const { service } = decodeHealthCheckRequest(bytes)
      const w = newMessage()
      w.byte(STATUS)
      w.byte(service === '' ? SERVING : SERVICE_UNKNOWN)
      this.#call.send(w.finish())
    } catch (error) {
      this.stop(failureStatus(error) ?? status('internal', String(error)))
    }
  }

  halfClosed(): void {
    if (this.needsMessage) this.stop(status('internal', 'grpc: no request in a call'))
  }

  ready(): void {}

  closed(): void {
    this.#isOver = true
    this.#services.longLived.delete(this)
  }

  stop(ending: Status): void {
    if (this.#isOver) return
    this.closed()
    this.needsMessage = false
    this.#call.end(ending)
  }

  notifyProgress(): void {}
}
