// A stream of events whose reader has gone before it began: nothing may be kept for it.

import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { EventStream } from '../../../member/src/rest/event-stream.ts'

test('a reader that has gone already is left at once', async () => {
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  response.destroy()
  await new Promise((resolve) => setImmediate(resolve))
  const onClose = vi.fn<() => void>()
  const stream = new EventStream(response, { onDrain() {}, onClose })
  await expect.poll(() => onClose).toHaveBeenCalled()
  stream.end()
})
