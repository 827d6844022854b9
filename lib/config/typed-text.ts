// Pure parsers for values that users type or paste. They tolerate quotes from env files, spaces,
// trailing commas, capitals, units, and typographic dashes and quotes. A value is accepted if its
// meaning is unambiguous, and is otherwise rejected with advice on what to write.

export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly reason: string }

const CLOSING_QUOTES: Readonly<Record<string, string>> = {
  '"': '"',
  "'": "'",
  '“': '”',
  '„': '“',
  '‘': '’',
}
/** Zero-width characters, which come unnoticed with text that is copied from a web page. */
const INVISIBLE = /[\u200B-\u200F\u2060\uFEFF]/g
const DASHES = /[\u2010-\u2015\u2212]/g
/** Non-breaking spaces, which shells do not treat as separators. */
const SPACES = /[\u00A0\u2007\u202F]/g

/** Strips surrounding spaces and quotes, both of which `docker run --env-file` passes on. */
export function unwrap(text: string): string {
  const trimmed = text.replace(/^[\s\u200B-\u200F\u2060]+|[\s\u200B-\u200F\u2060]+$/g, '')
  const closing = CLOSING_QUOTES[trimmed[0] ?? '']
  if (closing === undefined || trimmed.length < 2 || !trimmed.endsWith(closing)) return trimmed
  const inner = trimmed.slice(1, -1)
  // `"a","b"` is a list of quoted items.
  return inner.includes(closing) ? trimmed : unwrap(inner)
}

/** Splits at commas and unwraps each item. Empty items, which template loops leave, are dropped. */
export function splitList(text: string): readonly string[] {
  return text
    .split(',')
    .map(unwrap)
    .filter((item) => item !== '')
}

/** Replaces the typographic characters of word processors and web pages with ASCII ones. */
export function plainText(text: string): string {
  // NFKC also converts the full-width characters of Chinese and Japanese input methods.
  return text
    .normalize('NFKC')
    .replaceAll(INVISIBLE, '')
    .replaceAll(DASHES, '-')
    .replaceAll(SPACES, ' ')
    .replaceAll(/[“”„]/g, '"')
    .replaceAll(/[‘’]/g, "'")
}

/**
 * Parses the text literally, because a path may contain any character, and then retries with
 * `plainText`. If both fail, it reports the first failure, unless the only problem is a trailing
 * comment, which env files do not support.
 */
export function parseLeniently<T>(text: string, parse: (text: string) => Parsed<T>): Parsed<T> {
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
 * Explains why a nonexistent path is probably a mistake: it is a URL, or has syntax that only a
 * shell would expand or remove. Taken literally, it would name a file. The text follows the field's
 * name.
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
 * Repairs pasted arguments. It replaces a typographic dash, as in `–name`. It also splits `-name
 * n1`, which arrives as one argument from a single list item in a manifest, or if the space is
 * non-breaking.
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

/** Returns a case-insensitive parser for one of `words`. */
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

/** Parses an integer, whose digits may be grouped as in 1_000_000. */
export function parseInteger(text: string): Parsed<number> {
  const isWhole = /^[+-]?[0-9]{1,16}$/.test(text) || /^[+-]?[0-9]{1,3}(_[0-9]{3})+$/.test(text)
  const value = isWhole ? Number(text.replaceAll('_', '')) : Number.NaN
  return Number.isSafeInteger(value) ? { ok: true, value } : refused('is not an integer')
}

const BYTE_UNITS = ['b', 'k', 'm', 'g', 't']

/** Parses a number of bytes, optionally with a binary unit: 64Mi, 1.5 GiB. */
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

/** Parses a duration into milliseconds, in Go's form (1h30m, 1.5h) or in words (500 ms, 2 days). */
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

export function refused(reason: string): { readonly ok: false; readonly reason: string } {
  return { ok: false, reason }
}
