// An event stream must keep no resources for a client that disconnected before it began.

import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { expect, test, vi } from 'vitest'
import { EventStream } from '../../../../member/src/server/rest/event-stream.ts'

test('a stream closes immediately if its client has already disconnected', async () => {
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  response.destroy()
  await new Promise((resolve) => setImmediate(resolve))
  const onClose = vi.fn<() => void>()
  const stream = new EventStream(response, { onDrain() {}, onClose })
  await expect.poll(() => onClose).toHaveBeenCalled()
  stream.end()
})
