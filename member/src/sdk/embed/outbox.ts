// Messages to another thread, those of one turn together: sending costs more than what is sent.

import type { MessagePort } from 'node:worker_threads'

export class Outbox<Message> {
  readonly #port: Pick<MessagePort, 'postMessage'>
  #waiting: Message[] = []

  constructor(port: Pick<MessagePort, 'postMessage'>) {
    this.#port = port
  }

  send(message: Message): void {
    this.#waiting.push(message)
    if (this.#waiting.length === 1) queueMicrotask(() => this.flush())
  }

  flush(): void {
    const messages = this.#waiting
    if (messages.length === 0) return
    this.#waiting = []
    // Nothing is handed over: everything is copied.
    this.#port.postMessage(messages, [])
  }
}
