// This module is loaded first (node --import), and patches the sources as the environment requests.
// LIMITS is the seed of small limits. SIM_MUTANT names a mutant, or is `switched` for all mutants
// that use these limits, each behind a switch. Without either variable the sources are unchanged.

import { MUTANTS } from './mutants.ts'
import { install } from './patches.ts'
import { smallLimits } from './small-limits.ts'
import { installSwitches } from './switches.ts'

const { SIM_MUTANT: name = '', LIMITS: limits = '' } = process.env
const isSwitched = name === 'switched'
const mutant = MUTANTS.find((one) => one.name === name)
if (name !== '' && !isSwitched && mutant === undefined) throw new Error(`no mutant ${name}`)
const seed = limits === '' ? mutant?.limits : Number(limits)
if (Number.isNaN(seed)) throw new Error(`LIMITS=${limits} is no number`)
const patches = [
  ...(mutant === undefined ? [] : [mutant, ...(mutant.also ?? [])]),
  ...(seed === undefined ? [] : smallLimits(seed)),
]
if (patches.length > 0) install(patches)
if (isSwitched) installSwitches(MUTANTS.filter((one) => one.limits === seed))
