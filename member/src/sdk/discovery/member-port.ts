// The thread's side of an instance's calls to its own member. Members come and go while the port
// stays. The calls are not trusted, so they have the same rights as over the network.

import type { MessagePort } from 'node:worker_threads'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Accept } from '../../net/grpc/connection.ts'
import { status } from '../../net/grpc/status.ts'
import type { RunningMember } from '../../server/boot/server.ts'
import { refused, STOPPED } from '../../server/etcd-api/server.ts'
import { Outbox } from '../embed/outbox.ts'
import { PortCalls } from '../embed/port-calls.ts'
import { unpack } from '../embed/port-codec.ts'
import type { FromMember, ToMember } from '../embed/port-messages.ts'

/** Unlike STOPPED, this leaves open whether a write was applied. */
const UNANSWERED = status('unavailable', 'the member stopped before an answer came')

export class MemberPort {
  readonly #calls: PortCalls
  #accept: Accept | undefined

  constructor(port: Pick<MessagePort, 'postMessage'>, log: Pick<Logger, 'error'>) {
    const accept: Accept = (call) => this.#accept?.(call) ?? refused(call, STOPPED)
    this.#calls = new PortCalls({ accept, outbox: new Outbox<FromMember>(port), log })
  }

  receive(batch: readonly unknown[]): void {
    for (const message of unpack<ToMember>(batch)) this.#calls.receive(message)
  }

  /** Passes calls to `member` until it fails, or until the returned function has stopped it. */
  attach(member: Pick<RunningMember, 'accept' | 'failed' | 'stop'>): () => Promise<void> {
    const detach = (): void => {
      if (this.#accept !== member.accept) return
      this.#accept = undefined
      this.#calls.endAll(UNANSWERED)
    }
    this.#accept = member.accept
    // A member whose disk hangs never finishes stopping.
    void member.failed.then(detach)
    return () => member.stop().finally(detach)
  }
}
