// Parses a command line as kubectl does: `--flag value`, `--flag=value`, `-f value`, `-fvalue` and
// `--switch=false`, before or after the name.

import { suggest } from '../../lib/config/suggest.ts'
import { Failure } from './failure.ts'

export interface Flag {
  readonly name: string
  readonly short?: string
  /** The placeholder for the value in the help. A flag without one is a switch. */
  readonly value?: string
  /** The only values that the flag accepts. */
  readonly choices?: readonly string[]
  readonly help: string
}

export const OUTPUT_FLAG: Flag = {
  name: 'output',
  short: 'o',
  value: 'FORMAT',
  choices: ['json', 'yaml'],
  help: 'output format: json or yaml',
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 }
/** A timer cannot hold a longer delay. */
const DURATION_MS_MAX = 24 * 864e5

export class Flags {
  readonly #values: ReadonlyMap<string, readonly string[]>

  constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values
  }

  all(name: string): readonly string[] {
    return this.#values.get(name) ?? []
  }

  /** If a flag is repeated, the last value wins. */
  text(name: string): string | undefined {
    return this.all(name).at(-1)
  }

  isSet(name: string): boolean {
    return this.text(name) === 'true'
  }

  count(name: string, max: number): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (/^\d+$/.test(text) && Number(text) <= max) return Number(text)
    throw new Failure('usage', `--${name} is "${text}": give a whole number from 0 to ${max}`)
  }

  /** As with kubectl, 0 means no limit, and yields the maximum duration. */
  durationMs(name: string): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (text !== '0' && !/^(\d+(ms|[smhd]))+$/.test(text)) {
      throw new Failure('usage', `--${name} is "${text}": give a time such as 30s, 10m or 1h30m`)
    }
    const parts = [...text.matchAll(/(\d+)(ms|[smhd])/g)]
    const sum = parts.reduce((total, [, n, unit]) => total + Number(n) * UNITS_MS[unit!]!, 0)
    if (sum > DURATION_MS_MAX)
      throw new Failure('usage', `--${name} is "${text}": give 24d or less`)
    return sum === 0 ? DURATION_MS_MAX : sum
  }
}

export function parseArguments(
  args: readonly string[],
  known: readonly Flag[],
): { readonly words: readonly string[]; readonly flags: Flags } {
  const words: string[] = []
  const values = new Map<string, string[]>()
  const rest = [...args]
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (arg === '--') words.push(...rest.splice(0))
    else if (!arg.startsWith('-') || arg === '-') words.push(arg)
    else {
      const { flag, attached } = findFlag(arg, known)
      const value = attached ?? (flag.value === undefined ? 'true' : takeValue(rest))
      values.set(flag.name, [...(values.get(flag.name) ?? []), checked(flag, value)])
    }
  }
  return { words, flags: new Flags(values) }
}

/**
 * In `--from --dry-run` the value is missing. Taking the second flag as the value would turn a dry
 * run into a real one.
 */
function takeValue(rest: string[]): string | undefined {
  return rest[0]?.startsWith('--') === true ? undefined : rest.shift()
}

function findFlag(arg: string, known: readonly Flag[]) {
  const isLong = arg.startsWith('--')
  const [, name = '', attached] = (isLong ? /^--([^=]*)(?:=(.*))?$/s : /^-(.)(?:=?(.+))?$/s).exec(
    arg,
  )!
  const flag = known.find((one) => (isLong ? one.name : one.short) === name)
  if (flag !== undefined) return { flag, attached }
  const typed = isLong ? `--${name}` : arg.split('=')[0]!
  const names = known.map((one) => one.name)
  const meant = suggest(typed.replace(/^-+/, ''), names)
  const hint = meant === undefined ? '' : `: did you mean --${meant}?`
  throw new Failure('usage', `unknown flag ${typed}${hint}`)
}

function checked(flag: Flag, value: string | undefined): string {
  if (value === undefined || value === '') {
    throw new Failure('usage', `--${flag.name} needs a value: ${flag.help}`)
  }
  const choices = flag.choices ?? (flag.value === undefined ? ['true', 'false'] : [value])
  if (choices.includes(value)) return value
  throw new Failure('usage', `--${flag.name} is "${value}": give ${choices.join(' or ')}`)
}
