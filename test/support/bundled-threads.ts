// Starts the threads of embedded members from the bundle, because each thread would otherwise load
// hundreds of source files again. The library in the test's own thread still runs from the sources.

import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import threads, { type WorkerOptions } from 'node:worker_threads'
import { THREAD_ENTRIES } from '../../member/src/server/start-thread.ts'
import { BUNDLE } from './bundled-member.ts'

const BUNDLED_FILES = new Map(
  Object.entries(THREAD_ENTRIES).map(([name, source]) => [
    join(import.meta.dirname, '../../member/src', source),
    join(BUNDLE, `${name}.cjs`),
  ]),
)

class BundledWorker extends threads.Worker {
  constructor(file: string | URL, options?: WorkerOptions) {
    super(BUNDLED_FILES.get(String(file)) ?? file, options)
  }
}

/** This lasts for the rest of the process, and affects no other kind of thread. */
export function useBundledThreads(): void {
  Object.assign(threads, { Worker: BundledWorker })
  syncBuiltinESMExports()
}
