// Tests a member on a system that lacks IPv6 (`ipv6.disable=1`), file locks (NFS without its lock
// service) or free disk space. A small preloaded library makes the C library's calls fail, so these
// tests need a C compiler.

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { listenError, listenHost } from '../../../../lib/net/listen.ts'
import { type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { hasPrograms } from '../../../support/tools.ts'

const NO_IPV6 = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/socket.h>
int socket(int domain, int type, int protocol) {
  if (domain == AF_INET6) { errno = EAFNOSUPPORT; return -1; }
  return ((int (*)(int, int, int))dlsym(RTLD_NEXT, "socket"))(domain, type, protocol);
}`

const NO_LOCKS = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
static int call(const char *name, int fd, int command, void *argument) {
  if (command == F_SETLK || command == F_SETLKW) { errno = ENOLCK; return -1; }
  return ((int (*)(int, int, void *))dlsym(RTLD_NEXT, name))(fd, command, argument);
}
#define FORWARD(name) int name(int fd, int command, ...) { \\
  va_list list; va_start(list, command); void *argument = va_arg(list, void *); va_end(list); \\
  return call(#name, fd, command, argument); }
FORWARD(fcntl)
FORWARD(fcntl64)`

const NO_SPACE = `
#include <errno.h>
#include <sys/types.h>
ssize_t pwrite64(int fd, const void *bytes, size_t count, off_t position) { errno = ENOSPC; return -1; }`

/**
 * Compiles the source into the cluster's directory, and returns the environment that preloads it.
 */
function preload(cluster: ProcessCluster, text: string): { LD_PRELOAD: string } {
  const [source, library] = ['c', 'so'].map((end) => join(cluster.directory, `front.${end}`))
  writeFileSync(source!, text)
  const built = spawnSync('cc', ['-shared', '-fPIC', '-o', library!, source!, '-ldl'])
  if (built.status !== 0) throw new Error(built.stderr.toString())
  return { LD_PRELOAD: library! }
}

const hasCompiler = process.platform === 'linux' && hasPrograms('kernels that lack a feature', 'cc')

test.skipIf(!hasCompiler)('without IPv6, :PORT and [::] mean every IPv4 address', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const [member] = cluster.members as [MemberProcess]
  member.environment = preload(cluster, NO_IPV6)
  cluster.start(member, [
    ...cluster.flags(member),
    `-api-addr=:${member.apiPort}`,
    `-peer-url=http://[::]:${member.peerPort}`,
    `-client-url=http://[::]:${member.clientPort}`,
    `-advertise-client-url=http://127.0.0.1:${member.clientPort}`,
  ])
  await cluster.agreedLeader()
  const health = await fetch(`http://127.0.0.1:${member.clientPort}/health`)
  expect(health.status).toBe(200)
})

test.skipIf(!hasCompiler).each([
  [
    'a file system without locks is not taken for another process',
    NO_LOCKS,
    'does not support locks',
  ],
  ['a new member on a full disk says so', NO_SPACE, 'no space left on the disk'],
])('%s', async (_name, library, reason) => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const [member] = cluster.members as [MemberProcess]
  member.environment = preload(cluster, library)
  const [code] = await once(cluster.start(member), 'close')
  expect(code).toBe(1)
  expect(member.output).toContain('DATA_DIR_UNUSABLE')
  expect(member.output).toContain(reason)
  expect(member.output).not.toContain('"stack"')
  expect(readdirSync(member.dataDir)).toEqual(['LOCK'])
})

test('a data directory of another user is refused with the remedy', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const [member] = cluster.members as [MemberProcess]
  // As in a container with a root-owned volume, the directory exists but this user cannot write to
  // it.
  const isRoot = process.getuid?.() === 0
  chmodSync(cluster.directory, 0o755)
  mkdirSync(member.dataDir, { mode: isRoot ? 0o755 : 0o555 })
  const ended = spawnSync(process.execPath, [cluster.program, ...cluster.flags(member)], {
    encoding: 'utf8',
    env: {},
    ...(isRoot ? { uid: 65_532, gid: 65_532 } : {}),
  })
  expect(ended.status).toBe(1)
  expect(ended.stderr).toContain('DATA_DIR_UNUSABLE')
  expect(ended.stderr).toMatch(
    isRoot
      ? /permission denied: \S+ belongs to uid 0, and this process runs as uid 65532: change its owner/
      : /permission denied: .*check its mode/,
  )
})

const refused = (code: string, host: string) =>
  listenError(Object.assign(new Error(code), { code }), { field: 'peer-url', host, port: 80 })

test('an address that cannot be listened on is refused with the reason and the remedy', () => {
  expect(refused('EADDRNOTAVAIL', '10.0.0.1')).toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringMatching(/^listen tcp 10\.0\.0\.1:80: bind: .*no network interface/),
    details: { field: 'peer-url', host: '10.0.0.1', port: 80, reason: 'EADDRNOTAVAIL' },
  })
  expect(refused('EACCES', '::1').message).toMatch(
    /^listen tcp \[::1\]:80: .*give -peer-url a port from 1024/,
  )
  expect(refused('EAFNOSUPPORT', '::1').message).toContain('no IPv6')
  expect(['::', '0:0:0:0:0:0:0:0', '::1', '0.0.0.0'].map(listenHost)).toEqual([
    '',
    '',
    '::1',
    '0.0.0.0',
  ])
})
