// Generates any message of etcd's services as JSON, from a seed.

import { Buffer } from 'node:buffer'
import type { Prng } from '../../lib/prng.ts'
import { MESSAGES } from '../../member/src/wire/json-schema.gen.ts'

/** `depth` limits the nesting of messages. */
export function randomMessage(prng: Prng, type: string, depth: number): object {
  const chosen = prng.next(8)
  const fields = MESSAGES[type]!.filter(({ isChoice }) => isChoice !== true && prng.next(2) === 0)
  const choice = MESSAGES[type]!.filter(({ isChoice }) => isChoice === true).slice(chosen)[0]
  const entries = [...fields, ...(choice === undefined ? [] : [choice])].map((field) => {
    const value = (): unknown => {
      if (field.values !== undefined) return field.values[prng.next(field.values.length)]
      if (field.type === 'bool') return prng.next(2) === 0
      if (field.type === 'bytes')
        return Buffer.alloc(prng.next(9), prng.next(256)).toString('base64')
      if (field.type === 'string') return 'aü"\\\n'.slice(0, prng.next(6))
      if (/int/.test(field.type)) return String(prng.next(1000))
      return depth === 0 ? {} : randomMessage(prng, field.type, depth - 1)
    }
    const isMany = field.isRepeated === true
    return [field.name, isMany ? Array.from({ length: prng.next(4) }, value) : value()]
  })
  return Object.fromEntries(entries) as object
}
