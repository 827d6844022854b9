// Every command prints through this file, so that stored or received text cannot steer a terminal.
// A pipe or a file gets the bytes as they are.

import { Buffer } from 'node:buffer'

/** This matches C0, DEL and C1 except tab and line feed, and the overrides of text direction. */
const CONTROLS = /[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu

/** Replaces control characters with escapes such as `\u001b`, so JSON keeps its meaning. */
export function terminalText(text: string): string {
  return text.replaceAll(CONTROLS, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Writes to standard output. Returns false if the caller has to wait for `drain`. */
export function printOut(data: string | Uint8Array): boolean {
  return write(process.stdout, data)
}

/** Writes to standard error. */
export function printError(text: string): void {
  write(process.stderr, text)
}

function write(stream: NodeJS.WriteStream, data: string | Uint8Array): boolean {
  // Decoding also replaces the single bytes that an 8-bit terminal would take for controls.
  return stream.write(stream.isTTY ? terminalText(Buffer.from(data).toString()) : data)
}
