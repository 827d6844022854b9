// `make bench-parts` runs the benchmarks of this folder in sequence, each in its own process, and
// passes their output on. Arguments select benchmarks by name. The figures are informational and
// fail nothing. `make bench` runs compare/.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const ALL = ['wire', 'http2', 'mvcc', 'large-store', 'archive']

const names = process.argv.length > 2 ? process.argv.slice(2) : ALL
const unknown = names.filter((name) => !ALL.includes(name))
if (unknown.length > 0) {
  console.error(`no benchmark ${unknown.join(', ')}; there are ${ALL.join(', ')}`)
  process.exit(2)
}

const failed: string[] = []
for (const name of names) {
  console.log(`\n# ${name}`)
  const path = fileURLToPath(new URL(`${name}.ts`, import.meta.url))
  const { status } = spawnSync(process.execPath, ['--expose-gc', path], { stdio: 'inherit' })
  if (status !== 0) failed.push(name)
}
console.log('\nthese are absolute figures of this machine')
if (failed.length > 0) {
  console.error(`failed: ${failed.join(', ')}`)
  process.exit(1)
}
