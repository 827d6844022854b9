// The process's variables for `/debug/vars`, under the names that Go programs use.

import { descriptorsMax } from './descriptors.ts'
import { withoutSecrets } from './secret-flags.ts'

export function processVariables(): Readonly<Record<string, unknown>> {
  const { heapUsed, heapTotal, rss } = process.memoryUsage()
  return {
    cmdline: withoutSecrets(process.argv),
    file_descriptor_limit: descriptorsMax() ?? 0,
    memstats: { Alloc: heapUsed, HeapAlloc: heapUsed, HeapSys: heapTotal, Sys: rss },
  }
}
