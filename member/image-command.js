#!/nodejs/bin/node
// The image has no shell, and installs this script on its PATH as raftbase, etcd and etcdutl. The
// script replaces itself with the image's entry point, because its first line can pass only one flag
// to Node.js and a member needs several.

const FLAGS = [
  '--max-semi-space-size=8',
  '--no-parallel-scavenge',
  '--no-allocation-site-pretenuring',
  '--heap-growing-percent=100',
  '--no-memory-reducer',
  '--external-memory-accounted-in-global-limit',
  '--expose-gc',
]
const ENTRY = '/app/member/src/entry.js'

const { argv, env, execPath } = process
const command = ['etcd', 'etcdutl'].filter((name) => argv[1].endsWith(`/${name}`))
process.execve(execPath, [execPath, ...FLAGS, ENTRY, ...command, ...argv.slice(2)], env)
