// A property of every setting, from every source: a value is accepted, or refused under the name
// of its setting. Nothing throws, and every accepted URL can be dialled. No member is started.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { describeProblem, variable } from '../../../lib/config/config.ts'
import { hasCode } from '../../../lib/errors.ts'
import { SeededPrng } from '../../../lib/prng.ts'
import { isSocketUrl } from '../../../member/src/config/address.ts'
import {
  type ConfigSources,
  loadMemberConfig,
  type MemberConfig,
} from '../../../member/src/config/config.ts'
import { MEMBER_SETTINGS } from '../../../member/src/config/settings.ts'
import { configOf } from '../../../member/src/sdk/embed/member-settings.ts'
import { camelCase } from '../../../member/src/sdk/embed/setting-names.ts'
import {
  readCommandLine,
  withEnvironment,
} from '../../../member/src/tools/etcd-command/command-line.ts'
import { readConfigFile } from '../../../member/src/tools/etcd-command/config-file.ts'
import { configure } from '../../../member/src/tools/etcd-command/configure.ts'
import { FLAGS } from '../../../member/src/tools/etcd-command/flags.ts'
import type { Findings, Given } from '../../../member/src/tools/etcd-command/given.ts'

const SEED = 1
const DRAWS = process.env['RAFTBASE_TEST_TIER'] === 'nightly' ? 40 : 2
const workingDirectory = mkdtempSync(join(tmpdir(), 'raftbase-any-setting-'))
afterAll(() => rmSync(workingDirectory, { recursive: true }))

/** These once threw, or were refused under the name of another setting. */
const ADDRESSES = [
  'http://[fe80::1%lo]:1',
  '[fe80::1%lo]:1',
  'http://a.0x1:1',
  'n1=http://xn--:1',
  'unix://s',
]
const PIECES = [
  ...ADDRESSES,
  ...`0 -1 1 1.5 1e400 9223372036854775808 NaN true 1ns -5s 999999999999h 1Ti , = % * / .. ~ " { [ é
    http:// https:// unix:// unix: [::] [::1%25lo] 0.0.0.0 :0 :65536 default= jwt,ttl= __proto__
    constructor http://127.0.0.1:2379 https://localhost:1 existing revision`.split(/\s+/),
  '',
  ' ',
  '\0',
  '\n',
  '\ud800',
  'a'.repeat(300),
  '&a [*a]',
]
const NOT_TEXTS = [null, true, -1, 0.5, 1e21, Number.NaN, [], [[]], [1], {}, { n1: [] }]

/** A source returns the configuration, or the text of the refusal. */
type Outcome = MemberConfig | string
type Source = (name: string, value: unknown) => Outcome | Promise<Outcome>

function own(sources: Partial<ConfigSources>): Outcome {
  const base = { argv: [], environment: {}, readFile: () => '', memoryLimitBytes: Infinity }
  const loaded = loadMemberConfig({ ...base, workingDirectory, ...sources })
  if (loaded.kind === 'refused') return loaded.problems.map(describeProblem).join()
  return loaded.kind === 'config' ? loaded.config : loaded.kind
}

const nothing = async () => ({ ok: false, reason: 'ENOTFOUND' }) as const

async function etcd(read: (found: Findings) => Given): Promise<Outcome> {
  const dns = { addresses: nothing, targets: nothing, retryForMs: 0 }
  const found: Findings = { notices: [], problems: [] }
  const { config } = await configure(read(found), { environment: {}, workingDirectory, dns }, found)
  return config ?? found.problems.join()
}

const SOURCES: Readonly<Record<string, Source>> = {
  flags: (name, value) => own({ argv: [`-${name}=${textOf(value)}`] }),
  variables: (name, value) =>
    own({ environment: { [variable('RAFTBASE_', name)]: textOf(value) } }),
  file: (name, value) =>
    own({ argv: ['-config=f'], readFile: () => JSON.stringify({ [name]: value }) }),
  startMember(name, value) {
    try {
      return configOf({ [camelCase(name)]: value })
    } catch (error) {
      if (!hasCode(error, 'CONFIG_INVALID')) throw error
      return (error as Error).message
    }
  },
  'etcd flags'(name, value) {
    const line = readCommandLine([`--${name}=${textOf(value)}`])
    return line.kind === 'flags' ? etcd(() => line.given) : JSON.stringify(line)
  },
  'etcd variables': (name, value) =>
    etcd((found) =>
      withEnvironment(new Map(), { [variable('ETCD_', name)]: textOf(value) }, found),
    ),
  'etcd file'(name, value) {
    const line = `${name}: ${value === '&a [*a]' ? value : JSON.stringify(value)}`
    const section = name.startsWith('peer-') ? 'peer' : 'client'
    const text = `${line}\n${section}-transport-security:\n  ${line.replace(/^peer-/, '')}`
    return etcd((found) => readConfigFile({ path: 'f', text }, found))
  },
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}

/** Flags, variables, options and keys in sections spell a name differently. */
function squashed(text: string): string {
  return text.toLowerCase().replaceAll(/transport-security|[^a-z0-9]/g, '')
}

function isSound(name: string, outcome: Outcome): boolean {
  if (typeof outcome === 'string') return squashed(outcome).includes(squashed(name))
  const { advertiseClientUrls, advertiseApiUrls, initialCluster } = outcome
  const urls = [
    ...advertiseClientUrls,
    ...advertiseApiUrls,
    ...initialCluster.flatMap(({ peerUrls }) => peerUrls),
  ]
  return urls.every((url) => isSocketUrl(url) || URL.canParse(url))
}

test.each(Object.entries(SOURCES))(
  '%s: each value is accepted or refused by name',
  { timeout: 300_000 },
  async (kind, source) => {
    const prng = new SeededPrng(SEED + Object.keys(SOURCES).indexOf(kind))
    const pick = <T>(items: readonly T[]): T => items[prng.next(items.length)]!
    const draw = (): unknown =>
      prng.next(8) === 0
        ? pick(NOT_TEXTS)
        : Array.from({ length: pick([1, 1, 2, 3]) }, () => pick(PIECES)).join('')
    const faults = new Map<string, unknown>()
    for (const { name } of kind.startsWith('etcd') ? FLAGS : MEMBER_SETTINGS) {
      const known = /url|addr$|cluster$/.test(name) ? [...ADDRESSES, '&a [*a]'] : []
      for (const value of [...known, ...Array.from({ length: DRAWS }, draw)]) {
        try {
          const outcome = await source(name, value)
          if (!isSound(name, outcome)) faults.set(name, { value, outcome })
        } catch (error) {
          faults.set(name, { value, error })
        }
      }
    }
    expect([...faults]).toEqual([])
  },
)
