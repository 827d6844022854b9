#!/nodejs/bin/node
// `etcd` on the PATH of the image, which has no shell: becomes the image's entry point with the command `etcd`, under the same
// process id. The first line can hand Node.js only one flag, and a member needs several.

const FLAGS = [
  '--max-semi-space-size=8',
  '--no-parallel-scavenge',
  '--no-allocation-site-pretenuring',
  '--heap-growing-percent=100',
  '--expose-gc',
]
const ENTRY = '/app/member/src/entry.js'

const { argv, env, execPath } = process
process.execve(execPath, [execPath, ...FLAGS, ENTRY, 'etcd', ...argv.slice(2)], env)
