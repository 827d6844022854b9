// Reads server-sent events from a download. This is the only importer of eventsource-parser.

import { createParser, type EventSourceMessage } from 'eventsource-parser'
import { RequestError } from './request-error.ts'

/** A value has at most 16 MiB, and JSON may need six characters for one byte. */
export const WATCH_EVENT_BYTES_MAX = 128 * 1024 * 1024

/**
 * Yields the events, and also two things without `data`: a lone `id`, which says where a watch
 * begins, and an empty object for each heartbeat. Throws when an event outgrows `bytesMax`.
 */
export async function* eventsOf(
  chunks: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Partial<EventSourceMessage>, void, undefined> {
  const decoder = new TextDecoder()
  const parsed: Partial<EventSourceMessage>[] = []
  let hasOverflowed = false
  // The parser discards a line that is no field, so its own bound does not end an endless one.
  let bytesSinceEvent = 0
  const parser = createParser({
    maxBufferSize: bytesMax,
    onError: ({ type }) => (hasOverflowed ||= type === 'max-buffer-size-exceeded'),
    onComment: () => parsed.push({}),
    onId: (id) => parsed.push({ id }),
    onEvent: (event) => {
      // `onId` has just reported this id. A watch that resumed from it would miss the event.
      if (event.id !== undefined) parsed.pop()
      parsed.push(event)
    },
  })
  for await (const chunk of chunks) {
    parser.feed(decoder.decode(chunk, { stream: true }))
    bytesSinceEvent = parsed.length > 0 ? 0 : bytesSinceEvent + chunk.length
    yield* parsed.splice(0)
    if (hasOverflowed || bytesSinceEvent > bytesMax) {
      throw new RequestError('tooLarge', 'an event is too large')
    }
  }
}
