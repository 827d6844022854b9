// Reads the settings of a managed member, which is one that the operator or `raftbase dev`
// configures through the environment. The program's own options can only tune settings that the
// environment leaves unset.

import {
  MEMBER_ARGS_VARIABLE,
  READINESS_CHECK_VARIABLE,
} from '../../../../../lib/contracts/application.ts'
import { CLIENT_VARIABLE } from '../../../../../lib/contracts/client-pod.ts'
import { type ConfigProblem, describeProblem } from '../../../../../lib/config/config.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { readTextFile } from '../../../../../lib/config/text-file.ts'
import { recordFailure } from '../../../server/boot/process-duties.ts'
import { type ConfigSources, type LoadedConfig, loadMemberConfig } from '../../../config/config.ts'
import { etcdVersionProblems } from '../../../config/etcd-version.ts'
import { CONFIG_BYTES_MAX } from '../../../config/limits.ts'
import { SETTING_ROWS } from '../../../config/settings.ts'
import { VERSION } from '../../../version.ts'
import type { MemberLogger } from '../logger.ts'
import { checkedFlagsOf, memberMemory } from '../member-settings.ts'
import { camelCase } from '../setting-names.ts'
import type { MemberSettings } from '../settings.gen.ts'
import { parseReadinessCheck, type ReadinessCheck } from './readiness-check.ts'

const TUNABLE: ReadonlySet<string> = new Set(
  SETTING_ROWS.filter(({ isTunable }) => isTunable).map(({ name }) => camelCase(name)),
)

const TOO_OLD = `the raftbase ${VERSION} in this program is too old for the operator: build the image with the operator's version of raftbase`

type Sources = Pick<ConfigSources, 'argv' | 'environment' | 'workingDirectory'>

/** This is plain data, so that it can be copied to the member's thread. */
export interface ManagedSettings {
  readonly sources: Sources
  readonly loaded: Extract<LoadedConfig, { readonly kind: 'config' }>
  readonly readinessCheck: ReadinessCheck | undefined
  /** These options of the program have no effect. */
  readonly ignored: readonly string[]
}

export function isManaged(): boolean {
  return (process.env[MEMBER_ARGS_VARIABLE] ?? '') !== ''
}

export function isClientInstance(): boolean {
  return (process.env[CLIENT_VARIABLE] ?? '') !== ''
}

/** Throws CONFIG_INVALID, which it also leaves as the termination message. */
export function readManagedSettings(own: MemberSettings, log: MemberLogger): ManagedSettings {
  let terminationLog: string | undefined
  const load = (sources: Sources): ManagedSettings['loaded'] => {
    const loaded = loadMemberConfig({
      ...sources,
      readFile: (path) => readTextFile(path, CONFIG_BYTES_MAX),
      ...memberMemory(),
    })
    if (loaded.kind === 'help' || loaded.kind === 'version') throw malformedFlags()
    terminationLog = (loaded.kind === 'config' ? loaded.config : loaded).terminationLog
    const problems = loaded.kind === 'config' ? etcdVersionProblems() : loaded.problems
    if (loaded.kind === 'refused' || problems.length > 0) throw refusal(problems)
    return loaded
  }
  try {
    const environment = { ...process.env }
    const argv = parseFlags(environment[MEMBER_ARGS_VARIABLE] ?? '')
    const given = { argv, environment, workingDirectory: process.cwd() }
    const taken = new Set([...load(given).given.keys()].map(camelCase))
    const ignored: string[] = []
    const tuning: string[] = []
    for (const [field, flag] of checkedFlagsOf(own)) {
      if (TUNABLE.has(field) && !taken.has(field)) tuning.push(flag)
      else ignored.push(field)
    }
    const sources = { ...given, argv: [...tuning, ...argv] }
    const readinessCheck = parseReadinessCheck(environment[READINESS_CHECK_VARIABLE] ?? '')
    return { sources, loaded: load(sources), readinessCheck, ignored }
  } catch (error) {
    recordFailure(error, terminationLog, log)
    throw error
  }
}

function parseFlags(text: string): readonly string[] {
  let flags: unknown
  try {
    flags = JSON.parse(text)
  } catch (cause) {
    throw malformedFlags(cause)
  }
  if (Array.isArray(flags) && flags.every((flag) => typeof flag === 'string')) return flags
  throw malformedFlags()
}

function malformedFlags(cause?: unknown): RaftbaseError {
  const field = MEMBER_ARGS_VARIABLE
  const message = `${field} is not a JSON array of a member's flags: leave this variable to the operator or to raftbase dev`
  return new RaftbaseError('CONFIG_INVALID', message, { details: { field }, cause })
}

function refusal(problems: readonly ConfigProblem[]): RaftbaseError {
  const unknown = problems.filter(({ isUnknown }) => isUnknown === true)
  const message =
    unknown.length > 0
      ? `${TOO_OLD} (it does not know ${unknown.map(({ field }) => field).join(', ')})`
      : problems.map(describeProblem).join('; ')
  return new RaftbaseError('CONFIG_INVALID', message, { details: { problems } })
}
