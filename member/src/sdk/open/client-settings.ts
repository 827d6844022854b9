// Reads the settings of a managed client from the environment.

import { READINESS_CHECK_VARIABLE } from '../../../../lib/contracts/application.ts'
import { CLIENT_VARIABLE, type ClientSettings } from '../../../../lib/contracts/client-pod.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { parseReadinessCheck, type ReadinessCheck } from '../embed/managed/readiness-check.ts'
import { FLAG, isWhole, type Validators, NAME } from '../options.ts'

const VALIDATORS: Validators<ClientSettings> = {
  name: NAME,
  endpoints: {
    accepted: 'a list of client URLs',
    isValid: (value) => Array.isArray(value) && value.length > 0 && value.every(isHttpUrl),
  },
  probePort: {
    accepted: 'a port',
    isValid: (value) => isWhole(1)(value) && Number(value) < 2 ** 16,
  },
  probeHost: NAME,
  hasOperator: FLAG,
  caFile: NAME,
  certFile: NAME,
  keyFile: NAME,
  userFile: NAME,
  passwordFile: NAME,
  tokenFile: NAME,
  terminationLog: NAME,
}
const PAIRS = [
  ['certFile', 'keyFile'],
  ['userFile', 'passwordFile'],
] as const

/** Throws CONFIG_INVALID. */
export function readClientSettings(): ClientSettings {
  let given: Readonly<Record<string, unknown>>
  try {
    given = Object(JSON.parse(process.env[CLIENT_VARIABLE] ?? ''))
  } catch (cause) {
    throw malformed('it is not JSON', cause)
  }
  for (const [field, { accepted, isValid }] of Object.entries(VALIDATORS)) {
    const isOmitted = given[field] === undefined && field !== 'name' && field !== 'endpoints'
    if (!isOmitted && !isValid(given[field])) throw malformed(`${field} takes ${accepted}`)
  }
  for (const [first, second] of PAIRS) {
    if ((given[first] === undefined) === (given[second] === undefined)) continue
    throw malformed(`${first} and ${second} come together`)
  }
  return given as unknown as ClientSettings
}

/** Throws CONFIG_INVALID. */
export function readReadinessCheck(): ReadinessCheck | undefined {
  return parseReadinessCheck(process.env[READINESS_CHECK_VARIABLE] ?? '')
}

export function isHttpUrl(value: unknown): boolean {
  return typeof value === 'string' && /^https?:$/.test(URL.parse(value)?.protocol ?? '')
}

function malformed(reason: string, cause?: unknown): RaftbaseError {
  const field = CLIENT_VARIABLE
  const message = `${field} is malformed (${reason}): leave this variable to the operator or to raftbase dev`
  return new RaftbaseError('CONFIG_INVALID', message, { details: { field }, cause })
}
