// Runs Keyv's published test suite for stores, which is written for Keyv 5.

import {
  keyvApiTests,
  keyvIteratorTests,
  keyvNamespaceTest,
  keyvValueTests,
} from '@keyv/test-suite'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import { Program } from '../program.ts'

const { cluster } = new Program()
const SUITES = { keyvApiTests, keyvValueTests, keyvNamespaceTest, keyvIteratorTests }

vitest.describe.each(Object.entries(SUITES))('%s', (_name, suite) => {
  suite(vitest, Keyv, () => new KeyvRaftbase(cluster))
})
