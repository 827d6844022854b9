// Reads a stream whole or line by line, within bounds.

import { Failure, messageOf } from '../failure.ts'

export const BODY_BYTES_MAX = 64 * 1024 * 1024
/** This exceeds the largest value in JSON, where one byte may take six. */
const LINE_BYTES_MAX = 64 * 1024 * 1024
const LINE_FEED = 0x0a

export async function readAll(stream: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of chunksOf(stream)) {
    size += chunk.length
    if (size > BODY_BYTES_MAX)
      throw new Failure('refused', 'there are more than 64 MiB to read at once')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Yields lines without their line feeds. The last line need not end with one. */
export async function* linesOf(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let pieces: Buffer[] = []
  let size = 0
  for await (const chunk of chunksOf(stream)) {
    let start = 0
    for (let end; (end = chunk.indexOf(LINE_FEED, start)) !== -1; start = end + 1) {
      yield Buffer.concat([...pieces, chunk.subarray(start, end)])
      pieces = []
      size = 0
    }
    pieces.push(chunk.subarray(start))
    size += chunk.length - start
    if (size > LINE_BYTES_MAX) throw new Failure('refused', 'a line is longer than 64 MiB')
  }
  if (size > 0) yield Buffer.concat(pieces)
}

/** Returns undefined if the text is not a JSON object. */
export function objectIn(text: string): Readonly<Record<string, unknown>> | undefined {
  if (!text.startsWith('{')) return undefined
  try {
    return JSON.parse(text) as Readonly<Record<string, unknown>>
  } catch {
    return undefined // The caller falls back to the text.
  }
}

async function* chunksOf(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  try {
    yield* stream
  } catch (error) {
    if (error instanceof Failure) throw error
    throw new Failure('broken', `the connection broke (${messageOf(error)})`)
  }
}
