// Splits a shell line into words, and quotes keys and values so that they read back unchanged.

import { isUtf8 } from 'node:buffer'
import { Failure } from '../failure.ts'
import { plainText } from '../output.ts'

/** A word in single quotes, in double quotes, or bare. Quotes inside a bare word are part of it, as in JSON. */
const WORD = /^(?:'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|([^ \t'"][^ \t]*))(?:[ \t]+|$)/s
const ESCAPES: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
}

/** Returns no words for an empty line or a comment, which begins with `#`. */
export function wordsOf(line: string): Buffer[] {
  const words: Buffer[] = []
  let rest = line.replace(/^[ \t]+/, '')
  if (rest.startsWith('#')) return []
  while (rest !== '') {
    const [whole, single, double, bare] = WORD.exec(rest) ?? []
    if (whole === undefined) {
      const remedy = 'close it, and put a space after it'
      throw new Failure(
        'refused',
        `the quote of word ${words.length + 1} does not end there: ${remedy}`,
      )
    }
    words.push(double === undefined ? Buffer.from(single ?? bare!) : unescaped(double))
    rest = rest.slice(whole.length)
  }
  return words
}

/**
 * Formats bytes as one word that {@link wordsOf} reads back, without terminal control characters.
 */
export function quoted(bytes: Buffer): string {
  const text = bytes.toString()
  const isText = isUtf8(bytes)
  if (isText && plainText(text) === text) {
    if (/^[^\s'"]\S*$/.test(text)) return text
    if (!text.includes("'")) return `'${text}'`
  }
  const characters = Array.from(isText ? text : bytes.toString('latin1'), (character) => {
    const letter = Object.keys(ESCAPES).find((one) => ESCAPES[one] === character)
    if (letter !== undefined) return `\\${letter}`
    if (plainText(character) === character && (isText || character < '\x80')) return character
    const hex = Buffer.from(character, isText ? 'utf8' : 'latin1').toString('hex')
    return hex.replaceAll(/../g, '\\x$&')
  })
  return `"${characters.join('')}"`
}

function unescaped(text: string): Buffer {
  const parts = text.split(/(\\x[0-9a-fA-F]{2}|\\.)/s).map((part, at) => {
    if (at % 2 === 0) return Buffer.from(part)
    if (part.length === 4) return Buffer.from(part.slice(2), 'hex')
    const character = ESCAPES[part.slice(1)]
    if (character !== undefined) return Buffer.from(character)
    const accepted = 'use \\n, \\r, \\t, \\", \\\\ or \\xFF, or single quotes'
    throw new Failure('refused', `${part} is not a valid escape in double quotes: ${accepted}`)
  })
  return Buffer.concat(parts)
}
