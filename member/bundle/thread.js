// Where the thread of an embedded member begins: it runs embed/thread.ts from the bundle, or else as modules.

import { fileURLToPath } from 'node:url'
import { currentBundle } from './load.js'

// An import would load all streams of node:fs.
const { existsSync } = process.getBuiltinModule('node:fs')

const source = new URL('../src/embed/thread.ts', import.meta.url)
const compiled = new URL('../../dist/member/src/embed/thread.js', import.meta.url)
const isWorkingCopy = existsSync(source)
const load = currentBundle(fileURLToPath(new URL('../..', import.meta.url)), { isWorkingCopy })
const { runThread } = load?.('thread') ?? (await import((isWorkingCopy ? source : compiled).href))
await runThread()
