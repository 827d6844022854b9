// Values as people type and paste them: with quotes that an env file keeps, spaces, a final comma, capitals, units, and the
// dashes and quotes that a word processor made. Read like the clean value where the meaning is sure; else refused with what to
// write. Pure.

export type Parsed<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly reason: string }

const CLOSING_QUOTES: Readonly<Record<string, string>> = {
  '"': '"',
  "'": "'",
  '“': '”',
  '„': '“',
  '‘': '’',
}
/** Of no width: they come with text that is copied from a page, and nobody sees them. */
const INVISIBLE = /[\u200B-\u200F\u2060\uFEFF]/g
const DASHES = /[\u2010-\u2015\u2212]/g
/** Beside the ordinary one: shells do not take them for spaces. */
const SPACES = /[\u00A0\u2007\u202F]/g

/** Without the spaces around it and the quotes around that: `docker run --env-file` hands both over. */
export function unwrap(text: string): string {
  const trimmed = text.replace(/^[\s\u200B-\u200F\u2060]+|[\s\u200B-\u200F\u2060]+$/g, '')
  const closing = CLOSING_QUOTES[trimmed[0] ?? '']
  if (closing === undefined || trimmed.length < 2 || !trimmed.endsWith(closing)) return trimmed
  const inner = trimmed.slice(1, -1)
  // `"a","b"` is a list of quoted items.
  return inner.includes(closing) ? trimmed : unwrap(inner)
}

/** The items between commas, each without spaces and quotes around it. Empty ones, as a loop in a template leaves, are none. */
export function splitList(text: string): readonly string[] {
  return text
    .split(',')
    .map(unwrap)
    .filter((item) => item !== '')
}

/** With the characters of a keyboard in place of those that a word processor or a web page made of them. */
export function plainText(text: string): string {
  // Also letters and signs of double width, as an input method for Chinese or Japanese types them.
  return text
    .normalize('NFKC')
    .replaceAll(INVISIBLE, '')
    .replaceAll(DASHES, '-')
    .replaceAll(SPACES, ' ')
    .replaceAll(/[“”„]/g, '"')
    .replaceAll(/[‘’]/g, "'")
}

/**
 * Parses the text as it stands (a path may have any character) and, where that is refused, with the characters of a keyboard. The
 * reason is that of the first, unless a comment is all that is wrong: env files have none behind a value.
 */
export function parseAsMeant<T>(text: string, parse: (text: string) => Parsed<T>): Parsed<T> {
  const parsed = parse(text)
  if (parsed.ok) return parsed
  const plain = unwrap(plainText(text))
  const again = plain === text ? parsed : parse(plain)
  if (again.ok) return again
  const value = unwrap(plain.replace(/\s#[^]*$/, ''))
  return value !== plain && parse(value).ok
    ? refused('has a comment in it, which counts as a part of the value: remove it')
    : parsed
}

/**
 * Why a path that leads nowhere cannot be meant: it has what only a shell puts in place or leaves out, or is a URL. Taken as it
 * stands, it would be a file of that name. Goes on after the name of the field.
 */
export function whyNoPath(text: string): string | undefined {
  const leftover = leftoverIn(text)
  return leftover === undefined ? undefined : `has ${leftover}: write the path itself`
}

function leftoverIn(text: string): string | undefined {
  if (text.startsWith('~')) return '~, which only a shell expands'
  const [variable] = /\$(\w+|\{[^}]*\}|\([^)]*\))|%\w+%/.exec(text) ?? []
  if (variable !== undefined) return `${variable}, which was not expanded`
  if (/^file:/i.test(text)) return 'file:, with which a URL begins'
  if (/\s#/.test(text)) return 'a comment in it'
  return /^["'“]/.test(text) ? 'a quote at one end only' : undefined
}

/**
 * Arguments as they were meant: `–name` begins with a dash of a word processor; `-name n1` is one argument where a manifest has it
 * as one item of a list, or where the space is a non-breaking one.
 */
export function plainArguments(argv: readonly string[]): readonly string[] {
  return argv.flatMap((argument) => {
    const match = /^([-\u2010-\u2015\u2212]+)([A-Za-z][^=\s]*)([^]*)$/.exec(argument)
    if (match === null) return [argument]
    const [, dashes = '', name = '', rest = ''] = match
    const flag = `${dashes.startsWith('-') ? plainText(dashes) : '-'}${plainText(name)}`
    if (rest === '' || rest.startsWith('=')) return [flag + rest]
    const values = /^[\u00A0\u2007\u202F]/.test(rest) ? rest.split(SPACES) : [rest.trim()]
    return [flag, ...plainArguments(values.filter((value) => value !== ''))]
  })
}

/** One of `words`, in capitals or not. */
export function parseWord<T extends string>(words: readonly T[]): (text: string) => Parsed<T> {
  return (text) => {
    const word = words.find((candidate) => candidate.toLowerCase() === text.toLowerCase())
    return word === undefined
      ? refused('is not one of the accepted words')
      : { ok: true, value: word }
  }
}

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...['true', 't', 'yes', 'y', 'on', '1'].map((word) => [word, true] as const),
  ...['false', 'f', 'no', 'n', 'off', '0'].map((word) => [word, false] as const),
])

export function parseBoolean(text: string): Parsed<boolean> {
  const value = BOOLEANS.get(text.toLowerCase())
  return value === undefined ? refused('is neither true nor false') : { ok: true, value }
}

/** Digits, which may be grouped as in code: 1_000_000. */
export function parseInteger(text: string): Parsed<number> {
  const isWhole = /^[+-]?[0-9]{1,16}$/.test(text) || /^[+-]?[0-9]{1,3}(_[0-9]{3})+$/.test(text)
  const value = isWhole ? Number(text.replaceAll('_', '')) : Number.NaN
  return Number.isSafeInteger(value) ? { ok: true, value } : refused('is not an integer')
}

const BYTE_UNITS = ['b', 'k', 'm', 'g', 't']

/** A number of bytes, or one with a unit that says that it counts in 1024: 64Mi, 1.5 GiB. */
export function parseBytes(text: string): Parsed<number> {
  const match = /^([0-9]{1,9}(?:\.[0-9]{1,9})?) ?([kmgt])(i?)(b?)$/i.exec(text)
  if (match === null) return parseInteger(text.replace(/ ?(b|bytes?)$/i, ''))
  const [, count = '', letter = '', binary = ''] = match
  const power = BYTE_UNITS.indexOf(letter.toLowerCase())
  const value = Number(count) * 1024 ** power
  if (!Number.isSafeInteger(value)) return refused('is not a whole number of bytes')
  if (binary !== '') return { ok: true, value }
  const decimal = Math.round(Number(count) * 1000 ** power)
  const clear = `${count}${letter.toUpperCase()}i`
  return refused(
    `can mean ${decimal} or ${value} bytes: write ${decimal}, or ${clear} for ${value}`,
  )
}

const DURATION_UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['ns', 1e-6],
  ...['us', 'µs', 'μs'].map((unit) => [unit, 1e-3] as const),
  ...['ms', 'msec', 'millisecond', 'milliseconds'].map((unit) => [unit, 1] as const),
  ...['s', 'sec', 'secs', 'second', 'seconds'].map((unit) => [unit, 1000] as const),
  ...['m', 'min', 'mins', 'minute', 'minutes'].map((unit) => [unit, 60_000] as const),
  ...['h', 'hr', 'hrs', 'hour', 'hours'].map((unit) => [unit, 3_600_000] as const),
  ...['d', 'day', 'days'].map((unit) => [unit, 86_400_000] as const),
  ...['w', 'week', 'weeks'].map((unit) => [unit, 604_800_000] as const),
])

/** As Go writes a duration (30m, 1h30m, 1.5h), and as people do (500 ms, 2 days). Milliseconds. */
export function parseDuration(text: string): Parsed<number> {
  return parseDurationIn(text, ['seconds', 'milliseconds'])
}

const UNIT_SYMBOLS = { milliseconds: 'ms', seconds: 's', minutes: 'min', hours: 'h', days: 'd' }
export type DurationUnit = keyof typeof UNIT_SYMBOLS

/** The refusal of a bare number suggests `likelyUnits`, so list only those that are safe to try. */
export function parseDurationIn(
  text: string,
  likelyUnits: readonly DurationUnit[],
): Parsed<number> {
  if (/^[0-9.]+$/.test(text)) {
    const forms = likelyUnits.map((unit) => `${text}${UNIT_SYMBOLS[unit]} for ${unit}`)
    return refused(`has no unit: write ${forms.join(' or ')}`)
  }
  if (!/^([0-9]{1,12}(\.[0-9]{1,9})? ?[a-zµμ]+ ?)+$/i.test(text))
    return refused('is not a duration')
  let ms = 0
  for (const [, count, unit = ''] of text.matchAll(/([0-9.]+) ?([a-zµμ]+)/gi)) {
    // A single M could be months.
    const unitMs = DURATION_UNITS_MS.get(unit === 'M' ? '' : unit.toLowerCase())
    if (unitMs === undefined) return refused(`has the unknown unit ${unit}`)
    ms += Number(count) * unitMs
  }
  return { ok: true, value: ms }
}

function refused(reason: string): { readonly ok: false; readonly reason: string } {
  return { ok: false, reason }
}
