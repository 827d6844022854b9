// Batches the messages that one turn sends to another thread, because a `postMessage` call costs
// more than the data in it.

import type { MessagePort } from 'node:worker_threads'

export class Outbox<Message> {
  readonly #port: Pick<MessagePort, 'postMessage'>
  #waiting: Message[] = []

  constructor(port: Pick<MessagePort, 'postMessage'>) {
    this.#port = port
  }

  send(message: Message): void {
    this.#waiting.push(message)
    // jest's fake timers would hold back a `queueMicrotask`.
    if (this.#waiting.length === 1) void Promise.resolve().then(() => this.flush())
  }

  flush(): void {
    const messages = this.#waiting
    if (messages.length === 0) return
    this.#waiting = []
    // The transfer list is empty, so all data is copied.
    this.#port.postMessage(messages, [])
  }
}
