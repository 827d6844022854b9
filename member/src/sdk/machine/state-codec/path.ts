// Paths for error messages, written as the JavaScript that reaches the value, for example
// `state.jobs.get("a").tags[2]`. A path stays short however long its keys or deep its value.

const KEY_LENGTH_MAX = 100
const STEPS_AT_EACH_END = 20

export function propertyStep(key: string | number | symbol): string {
  if (typeof key !== 'string') return `[${String(key)}]`
  const isIdentifier = key.length <= KEY_LENGTH_MAX && /^[A-Za-z_$][\w$]*$/.test(key)
  return isIdentifier ? `.${key}` : `[${quote(key)}]`
}

export function mapValueStep(key: unknown, position: number): string {
  if (typeof key === 'string') return `.get(${quote(key)})`
  return typeof key === 'number' ? `.get(${key})` : `.values()[${position}]`
}

export function joinPath(rootName: string, steps: readonly string[]): string {
  if (steps.length <= 2 * STEPS_AT_EACH_END) return rootName + steps.join('')
  const [first, last] = [steps.slice(0, STEPS_AT_EACH_END), steps.slice(-STEPS_AT_EACH_END)]
  return `${rootName}${first.join('')}…${last.join('')}`
}

function quote(key: string): string {
  return JSON.stringify(key.length > KEY_LENGTH_MAX ? `${key.slice(0, KEY_LENGTH_MAX)}…` : key)
}
