// Quotes a value in a command that is printed for the user to run.

import { Buffer } from 'node:buffer'
import { escapeControls } from '../../../../../lib/config/config.ts'

export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(text)) return text
  if (escapeControls(text) === text) return `'${text.replaceAll("'", String.raw`'\''`)}'`
  return `$'${Buffer.from(text).toString('hex').replaceAll(/../g, String.raw`\x$&`)}'`
}
