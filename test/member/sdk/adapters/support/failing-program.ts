// A program with an in-memory member, whose calls fail at once for as long as a test says.

import { onTestFinished } from 'vitest'
import { NO_LEADER } from '../../../../../member/src/server/etcd-api/error-map.ts'
import { ApplyingMember } from '../../../server/etcd-api/applying-member.ts'
import { Program } from '../../program.ts'

export class FailingProgram extends Program {
  isDown = false
  /** The messages that the adapter has logged. */
  readonly logged: string[] = []
  /** With this timeout, a refused call is not retried, which would need the test's time to pass. */
  readonly options = {
    timeoutMs: 1,
    logger: {
      info: (_fields: object, message: string) => void this.logged.push(message),
      warn: (_fields: object, message: string) => void this.logged.push(message),
    },
  }

  constructor(level = 3) {
    super(new ApplyingMember({ level }))
    this.intercept = async (_method, send) => (this.isDown ? { status: NO_LEADER } : send())
    onTestFinished(() => this.cluster.close())
  }

  /** Ends the outage, and lets the adapter's probe notice that. */
  async recover(): Promise<void> {
    await this.pass(100)
    this.isDown = false
    await this.pass(1000)
  }

  async keys(): Promise<string[]> {
    return (await Array.fromAsync(this.cluster.kv.list())).map(({ key }) => key)
  }
}

/** Collects the messages of the process's warnings until the test ends. */
export function collectWarnings(): string[] {
  const messages: string[] = []
  const listener = ({ message }: Error): void => void messages.push(message)
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  return messages
}
