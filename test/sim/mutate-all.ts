// Loaded before anything else (node --import): makes the build that has a switch for each mutant.

import { MUTANTS } from './mutants.ts'
import { installSwitches } from './switches.ts'

installSwitches(MUTANTS.filter(({ limits }) => limits === undefined))
