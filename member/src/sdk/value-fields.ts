// Gives an entry or a message its value as an own, enumerable property, because JSON, spreading,
// structuredClone and the comparisons of test runners see no others.

import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../../lib/bytes.ts'

/** A longer value is decoded only when it is read. For a shorter one, a getter would cost more. */
const EAGER_BYTES_MAX = 256

interface Valued {
  value: string
  decode(encoding: 'utf8' | 'base64'): string
}

const TEXT = getterOf('utf8')
const BASE64 = getterOf('base64')

/** Defines `value`, and also `base64` if the text would not tell these bytes from others. */
export function defineValue(target: Valued, bytes: Uint8Array): void {
  const text = bytes.length <= EAGER_BYTES_MAX ? asBuffer(bytes).toString() : undefined
  if (text === undefined) Object.defineProperty(target, 'value', TEXT)
  else target.value = text
  const isText = text?.includes('\ufffd') === false || isUtf8(bytes)
  if (!isText) Object.defineProperty(target, 'base64', BASE64)
}

function getterOf(encoding: 'utf8' | 'base64'): PropertyDescriptor {
  return {
    enumerable: true,
    get(this: Valued) {
      return this.decode(encoding)
    },
  }
}
