// Parses Kubernetes quantities and the spec's durations. Both have passed the schema, so invalid
// text is a bug in the schema, and yields `undefined`.

import type { Quantity } from './raft-cluster.ts'

const SCALES: Readonly<Record<string, number>> = {
  n: 1e-9,
  u: 1e-6,
  m: 1e-3,
  '': 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  P: 1e15,
  E: 1e18,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
  Pi: 2 ** 50,
  Ei: 2 ** 60,
}

/** `1Gi` is 1073741824; a fraction of a byte counts as a whole one. */
export function bytesOf(quantity: Quantity): number | undefined {
  const value = numberOf(quantity)
  return value === undefined ? undefined : Math.ceil(value)
}

/** True if both are the same amount at Kubernetes' precision, such as `0.7` and `700m`. */
export function isSameQuantity(left: unknown, right: unknown): boolean {
  if (left === right) return QUANTITY.test(String(left))
  const billionths = billionthsOf(left)
  return billionths !== undefined && billionths === billionthsOf(right)
}

/** Kubernetes rounds up to a billionth, and caps values at the largest int64. */
const BILLION = 1_000_000_000n
const BILLIONTHS_MAX = (2n ** 63n - 1n) * BILLION
/**
 * This covers every value between a billionth and that cap. Beyond it, only the sign of the
 * exponent matters.
 */
const EXPONENT_MAX = 60

function billionthsOf(quantity: unknown): bigint | undefined {
  const match = QUANTITY.exec(String(quantity))
  if (match === null) return undefined
  const [, digits = '', exponent = 'e0', suffix = ''] = match
  const [whole = '', fraction = ''] = digits.replace(/^[+-]/, '').split('.')
  const power = Math.max(-EXPONENT_MAX, Math.min(EXPONENT_MAX, Number(exponent.slice(1))))
  const scale =
    BigInt(SCALES[suffix]! >= 1 ? SCALES[suffix]! : 1) * 10n ** BigInt(Math.max(0, power))
  const divisor =
    BigInt(SCALES[suffix]! < 1 ? Math.round(1 / SCALES[suffix]!) : 1) *
    10n ** BigInt(fraction.length + Math.max(0, -power))
  const amount = BigInt(`${whole}${fraction}`) * scale * BILLION
  const rounded = (amount + divisor - 1n) / divisor
  const size = rounded > BILLIONTHS_MAX ? BILLIONTHS_MAX : rounded
  return digits.startsWith('-') ? -size : size
}

const QUANTITY =
  /^([+-]?[0-9]*\.?[0-9]+|[+-]?[0-9]+\.)(?:([eE][+-]?[0-9]+)|([numkMGTPE]|[KMGTPE]i)?)$/

/** `500m` is 0.5. */
function numberOf(quantity: Quantity): number | undefined {
  if (typeof quantity === 'number') return quantity
  const match = QUANTITY.exec(quantity)
  if (match === null) return undefined
  const [, digits, exponent, suffix] = match
  if (exponent !== undefined) return Number(`${digits}${exponent}`)
  return Number(digits) * SCALES[suffix ?? '']!
}

/** `100ms` is 100, `1s` is 1000. */
export function millisecondsOf(duration: string): number | undefined {
  const match = /^([0-9]+)(ms|s)$/.exec(duration)
  if (match === null) return undefined
  return Number(match[1]) * (match[2] === 's' ? 1000 : 1)
}

/**
 * Formats bytes as a whole number of the largest binary unit that keeps three digits: 536870912 is
 * `512Mi`.
 */
export function bytesText(bytes: number): string {
  const units = ['', 'Ki', 'Mi', 'Gi', 'Ti']
  let value = bytes
  while (units.length > 1 && (value >= 10_000 || (value >= 1024 && value % 1024 === 0))) {
    value /= 1024
    units.shift()
  }
  return `${Math.round(value)}${units[0]}`
}
