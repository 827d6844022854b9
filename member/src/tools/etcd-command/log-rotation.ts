// --enable-log-rotation: a log file that has reached its size is renamed as etcd does it, from
// `etcd.log` to `etcd-2030-01-02T03-04-05.000.log`, and the oldest of those files are deleted.

import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs'
import { join, parse, resolve } from 'node:path'
import type { Clock } from '../../../../lib/clock.ts'
import { parseJson } from '../../../../lib/config/json-text.ts'
import { parseBoolean } from '../../../../lib/config/typed-text.ts'
import { type Findings, type Given, invalidValue } from './given.ts'

export interface Rotation {
  readonly bytesMax: number
  readonly backupsMax: number
  readonly ageMsMax: number
}

const MEBIBYTES_DEFAULT = 100
const DAY_MS = 86_400_000
const STAMP = /^-(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3})$/

/** Returns undefined if rotation is off or its settings are refused. */
export function readRotation(given: Given, found: Findings): Rotation | undefined {
  const enabled = parseBoolean(given.get('enable-log-rotation')?.text ?? '')
  if (!enabled.ok || !enabled.value) return undefined
  const { text = '', field = '' } = given.get('log-rotation-config-json') ?? {}
  const parsed = parseJson(text.toLowerCase() || '{}')
  const isObject = parsed.ok && typeof parsed.value === 'object' && !Array.isArray(parsed.value)
  const {
    maxsize = 0,
    maxbackups = 0,
    maxage = 0,
    ...others
  }: Record<string, unknown> = isObject ? { ...(parsed.value as object) } : {}
  if (!isObject || !isCount(maxsize) || !isCount(maxbackups) || !isCount(maxage)) {
    const why = 'write JSON like {"maxsize": 100, "maxage": 30, "maxbackups": 5}'
    found.problems.push(invalidValue(text, field, why))
    return undefined
  }
  for (const option of Object.keys(others).filter((key) => others[key] !== false)) {
    found.notices.push({ message: 'option is ignored', fields: { field, option } })
  }
  return {
    bytesMax: (maxsize || MEBIBYTES_DEFAULT) * 1024 * 1024,
    backupsMax: maxbackups || Infinity,
    ageMsMax: maxage * DAY_MS || Infinity,
  }
}

/** Returns a function like `writeSync`. Both throw the system's errors; a write may be retried. */
export function openRotating(
  path: string,
  rotation: Rotation,
  clock: Clock,
): (bytes: Uint8Array) => number {
  const { dir, name, ext } = parse(resolve(path))
  let fd = openSync(path, 'a', 0o644)
  return (bytes) => {
    const { size } = fstatSync(fd)
    if (size > 0 && size + bytes.length > rotation.bytesMax) {
      const stamp = new Date(clock.wallMs()).toISOString().replaceAll(':', '-').slice(0, -1)
      if (existsSync(path)) renameSync(path, join(dir, `${name}-${stamp}${ext}`))
      const full = fd
      fd = openSync(path, 'a', 0o644)
      closeSync(full)
      deleteBackups(path, rotation, clock.wallMs())
    }
    return writeSync(fd, bytes)
  }
}

function deleteBackups(path: string, { backupsMax, ageMsMax }: Rotation, nowMs: number): void {
  const { dir, name, ext } = parse(resolve(path))
  let count = 0
  for (const file of readdirSync(dir).toSorted().toReversed()) {
    const stamp = file.slice(name.length, file.length - ext.length)
    if (file !== name + stamp + ext || !STAMP.test(stamp)) continue
    const ageMs = nowMs - Date.parse(stamp.replace(STAMP, '$1:$2:$3Z'))
    if (++count > backupsMax || ageMs > ageMsMax) rmSync(join(dir, file))
  }
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}
