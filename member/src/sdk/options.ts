// Validates the arguments of a call before anything is sent. An unknown option is not silently
// ignored: it is rejected, with the name that was probably meant.

import { types } from 'node:util'
import { RaftbaseError } from '../../../lib/errors.ts'
import { editDistance, suggest } from '../../../lib/config/suggest.ts'

/** The values that one option accepts, as a description and as a predicate. */
export interface Validator {
  readonly accepted: string
  readonly isValid: (value: unknown) => boolean
}

/** Requires a Validator for every option of a type, so that none can be forgotten. */
export type Validators<Options> = { readonly [Name in keyof Options]-?: Validator }

const { isUint8Array } = types
/** Shorter substrings are too unspecific to suggest a name. */
const PART_LENGTH_MIN = 3

export const FLAG: Validator = {
  accepted: 'true or false',
  isValid: (value) => typeof value === 'boolean',
}

export const FUNCTION: Validator = {
  accepted: 'a function',
  isValid: (value) => typeof value === 'function',
}

export const KEY: Validator = {
  accepted: 'text or a Uint8Array',
  isValid: (value) => typeof value === 'string' || isUint8Array(value),
}

export const NAME: Validator = {
  accepted: 'text that is not empty',
  isValid: (value) => typeof value === 'string' && value !== '',
}

export const REVISION: Validator = {
  accepted: 'a revision: a whole number, 0 or more',
  isValid: isWhole(0),
}

export const CALL_VALIDATORS = {
  timeoutMs: {
    accepted: 'a number of milliseconds above 0',
    isValid: (value) => typeof value === 'number' && value > 0,
  },
  signal: { accepted: 'an AbortSignal', isValid: isSignal },
} as const satisfies Record<string, Validator>

/** For an option that cannot be combined with `other`. */
export function absentBeside(other: string): Validator {
  return { accepted: `nothing where ${other} is given`, isValid: (value) => value === undefined }
}

export function isWhole(min: number): (value: unknown) => boolean {
  return (value) => Number.isSafeInteger(value) && (value as number) >= min
}

function isSignal(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'aborted' in value && 'reason' in value
}

/**
 * Throws INVALID_ARGUMENT unless `options` is an object with only these options. `call` names the
 * method in the error, such as `kv.put`.
 */
export function checkOptions(
  call: string,
  options: unknown,
  validators: Readonly<Record<string, Validator>>,
): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    const names = Object.keys(validators)
    throw invalid(`${call} takes its options as an object: { ${names.join(', ')} }`, {
      field: 'options',
      accepted: names.join(', '),
    })
  }
  for (const name of Object.keys(options)) {
    const value = (options as Record<string, unknown>)[name]
    const validator = Object.hasOwn(validators, name) ? validators[name] : undefined
    if (validator === undefined) throw unknownOption(call, name, validators)
    if (value !== undefined) checkArgument(call, name, value, validator)
  }
}

/** Throws INVALID_ARGUMENT, which names the argument and says what it takes. */
export function checkArgument(
  call: string,
  field: string,
  value: unknown,
  { accepted, isValid }: Validator,
): void {
  if (!isValid(value)) throw invalid(`${field} of ${call} takes ${accepted}`, { field, accepted })
}

function unknownOption(
  call: string,
  field: string,
  validators: Readonly<Record<string, Validator>>,
): RaftbaseError {
  const names = Object.keys(validators)
  const meant = nearest(field, names)
  if (meant === undefined) {
    const accepted = names.join(', ')
    return invalid(`${call} has no option ${field}: it takes ${accepted}`, { field, accepted })
  }
  const { accepted } = validators[meant]!
  return invalid(
    `${call} has no option ${field}: did you mean ${meant}, which takes ${accepted}?`,
    {
      field,
      instead: meant,
      accepted,
    },
  )
}

/** Returns the name that was probably meant by another spelling, a substring or a typo. */
export function nearest(word: string, names: readonly string[]): string | undefined {
  const squashed = squash(word)
  const bySquashed = new Map(names.map((name) => [squash(name), name]))
  const spelled = [...bySquashed.keys()]
  const isPart = (name: string): boolean => {
    const [short, long] = name.length < squashed.length ? [name, squashed] : [squashed, name]
    return short.length >= PART_LENGTH_MIN && long.includes(short)
  }
  const found =
    spelled.find((name) => name === squashed) ??
    spelled.find((name) => name.startsWith(squashed) && isPart(name)) ??
    spelled.find(isPart) ??
    mistyped(squashed, spelled)
  return found === undefined ? undefined : bySquashed.get(found)
}

/** Limits the edit distance: `cors` is the nearest name to `port`, but is another word. */
function mistyped(word: string, names: readonly string[]): string | undefined {
  const name = suggest(word, names)
  return name !== undefined && editDistance(word, name) <= word.length / 3 ? name : undefined
}

function squash(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
}

function invalid(message: string, details: Readonly<Record<string, string>>): RaftbaseError {
  return new RaftbaseError('INVALID_ARGUMENT', message, { details })
}
