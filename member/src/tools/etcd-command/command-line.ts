// Reads etcd's command line and its ETCD_ variables by etcd's rules: a flag has one dash or two, a
// boolean takes its value only after `=`, the last of several wins, and a flag must not be given in
// both places.

import { escapeControls, quoteGiven, variable } from '../../../../lib/config/config.ts'
import { suggest } from '../../../../lib/config/suggest.ts'
import { plainArguments, unwrap } from '../../../../lib/config/typed-text.ts'
import { ENVIRONMENT_PREFIX } from '../../config/settings.ts'
import { FLAGS, findFlag } from './flags.ts'
import { type Findings, type Given, type GivenFlag, invalidValue, whyMalformed } from './given.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export type CommandLine =
  | { readonly kind: 'help' | 'version' }
  /** This leads to exit code 2. */
  | { readonly kind: 'malformed'; readonly problem: string }
  /** A word that is not a flag, which leads to exit code 1. */
  | { readonly kind: 'stray'; readonly problem: string }
  | { readonly kind: 'flags'; readonly given: Given }

const PREFIX = 'ETCD_'
const NAMES = FLAGS.filter(({ type }) => type !== 'obsolete').map(({ name }) => name)
const SHADOWED = 'conflicting environment variable is shadowed by corresponding command-line flag'
/** Matches the variables that Kubernetes sets in each pod for a service named etcd or etcd-…. */
const SERVICE_VARIABLE = /_(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_[0-9]+_.*)?)$/

export function readCommandLine(typed: readonly string[]): CommandLine {
  const argv = plainArguments(typed)
  const given = new Map<string, GivenFlag>()
  let wantsVersion = false
  for (let i = 0; i < argv.length; i++) {
    const argument = argv[i]!
    if (argument === '--' && i === argv.length - 1) break
    if (!/^-./.test(argument) || argument === '--') {
      return stray(argument === '--' ? argv[i + 1]! : argument)
    }
    const [, name, attached] = /^--?([^-=][^=]*)(?:=([^]*))?$/.exec(argument) ?? []
    if (name === undefined) return malformed(`bad flag syntax: ${quoteGiven(argument)}`)
    if (name === 'help' || name === 'h') return { kind: 'help' }
    if (name === 'version') {
      wantsVersion = attached !== 'false'
      continue
    }
    const flag = findFlag(name)
    if (flag === undefined) return malformed(undefinedFlag(name))
    const standsAlone = flag.type === 'boolean' || flag.type === 'obsolete'
    const value = attached ?? (standsAlone ? 'true' : argv[++i])
    if (value === undefined) return malformed(`flag needs an argument: -${name}`)
    const text = unwrap(value)
    const why = whyMalformed(flag, text)
    if (why !== undefined) return malformed(invalidValue(value, `flag -${name}`, why))
    given.set(flag.name, { flag, text, field: `--${name}` })
  }
  return wantsVersion ? { kind: 'version' } : { kind: 'flags', given }
}

/**
 * Returns the flags together with those from ETCD_ variables. An empty variable counts as unset.
 */
export function withEnvironment(flags: Given, environment: Environment, found: Findings): Given {
  const given = new Map(flags)
  for (const field of Object.keys(environment).toSorted()) {
    const text = unwrap(environment[field] ?? '')
    if (!field.startsWith(PREFIX) || text === '') continue
    const name = field.slice(PREFIX.length).toLowerCase().replaceAll('_', '-')
    const flag = field === field.toUpperCase() ? findFlag(name) : undefined
    if (flag === undefined) {
      // The value is never logged, because charts keep passwords in such variables.
      const meant = suggest(name, NAMES)
      const guess = meant === undefined ? {} : { meant: variable(PREFIX, meant) }
      const fields = { 'environment-variable': field, ...guess }
      if (SERVICE_VARIABLE.test(field)) continue
      found.notices.push({ message: 'unrecognized environment variable', fields })
      continue
    }
    const other = flags.get(flag.name)
    const why = whyMalformed(flag, text)
    if (other !== undefined) found.problems.push(`${SHADOWED}: remove ${field} or ${other.field}`)
    else if (why !== undefined) found.problems.push(invalidValue(text, field, why))
    else given.set(flag.name, { flag, text, field })
  }
  return given
}

/**
 * Adds the RAFTBASE_ variables for settings that etcd lacks, and for the data directory, which the
 * image sets. Every other source takes precedence over them.
 */
export function withOwnVariables(given: Given, environment: Environment): Given {
  const own = FLAGS.filter(({ name, support }) => support === 'own' || name === 'data-dir')
  const set = own.flatMap((flag): [string, GivenFlag][] => {
    const field = variable(ENVIRONMENT_PREFIX, flag.name)
    const text = unwrap(environment[field] ?? '')
    const isGiven = (given.get(flag.name)?.text ?? '') !== ''
    return text === '' || isGiven ? [] : [[flag.name, { flag, text, field }]]
  })
  return new Map([...given, ...set])
}

function undefinedFlag(name: string): string {
  const meant = suggest(name, NAMES)
  const guess = meant === undefined ? '' : `; did you mean --${meant}?`
  return `flag provided but not defined: -${name.slice(0, 200)}${guess}`
}

function malformed(problem: string): CommandLine {
  return { kind: 'malformed', problem: escapeControls(problem) }
}

function stray(word: string): CommandLine {
  const problem = `${quoteGiven(word)} is not a valid flag`
  if (word === 'gateway' || word === 'grpc-proxy') {
    return {
      kind: 'stray',
      problem: `${problem}: raftbase has no proxy; run etcd's in front of it`,
    }
  }
  const isBoolean = word === 'true' || word === 'false'
  const remedy = isBoolean ? `write --FLAG=${word}` : 'a value with spaces in it needs quotes'
  return { kind: 'stray', problem: `${problem}: ${remedy}` }
}
