// Runs Keyv's published test suite for stores, which is written for Keyv 5. The Makefile explains
// why it is no ordinary dependency.

import { Keyv } from 'keyv5'
import * as vitest from 'vitest'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import { Program } from '../program.ts'

type Suite = (runner: typeof vitest, keyv: typeof Keyv, store: () => KeyvRaftbase) => void

const MODULE = new URL('../../../../node_modules/.keyv-test-suite/dist/index.js', import.meta.url)
const NAMES = ['keyvApiTests', 'keyvValueTests', 'keyvNamespaceTest', 'keyvIteratorTests'] as const
const suites = (await import(MODULE.href)) as Record<(typeof NAMES)[number], Suite>
const { cluster } = new Program()

vitest.describe.each(NAMES)('%s', (name) => {
  suites[name](vitest, Keyv, () => new KeyvRaftbase(cluster))
})
