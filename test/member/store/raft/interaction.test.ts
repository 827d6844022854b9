// Runs the interaction scripts, each of which shows one scenario in a cluster of cores.
// UPDATE_GOLDEN=1 regenerates their expected output.

import { join } from 'node:path'
import { testScripts } from '../../../support/datadriven.ts'
import { createInteraction } from './interaction.ts'

testScripts(join(import.meta.dirname, 'testdata'), createInteraction)
