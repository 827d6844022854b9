// Tests what kubectl and krew expect of a plugin: flags, exit codes, one file, an archive and a
// manifest.

import { createHash } from 'node:crypto'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { VERSION } from '../../../../operator/src/version.ts'
import { runCommand } from '../../../support/command.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { startProxy } from '../support/proxy.ts'
import { type Scene, WAIT } from '../support/scene.ts'

export function conventionCases(scene: Scene): void {
  test('the archive has the checksum of the krew manifest, and its one program runs anywhere', async () => {
    const { folder, env } = scene.plugin
    const name = `kubectl-raftbase-${VERSION}.tar.gz`
    const sha256 = createHash('sha256')
      .update(await readFile(join(folder, name)))
      .digest('hex')
    expect(parse(await readFile(join(folder, 'krew/raftbase.yaml'), 'utf8'))).toMatchObject({
      metadata: { name: 'raftbase' },
      spec: {
        version: `v${VERSION}`,
        platforms: [
          { uri: `https://example.org/releases/${name}`, sha256, bin: 'kubectl-raftbase' },
        ],
      },
    })
    for (const type of ['module', 'commonjs']) {
      const cwd = join(folder, type)
      await mkdir(cwd)
      await runCommand('tar', ['-xzf', join(folder, name)], { ...WAIT, cwd })
      expect((await readdir(cwd)).toSorted()).toEqual(['LICENSE', 'kubectl-raftbase'])
      await writeFile(join(cwd, 'package.json'), JSON.stringify({ type }))
      const ran = await runCommand('./kubectl-raftbase', ['version'], { ...WAIT, cwd, env })
      expect(ran).toEqual({ code: 0, stdout: `kubectl-raftbase ${VERSION}\n`, stderr: '' })
    }
  })

  test('the plugin collects garbage last, so that its exit waits for no compiler thread', async () => {
    const argv = ['--trace-gc', join(scene.plugin.folder, 'kubectl-raftbase'), 'version']
    const { code, stdout } = await runCommand(process.execPath, argv, WAIT)
    expect(code).toBe(0)
    expect(stdout.trimEnd().split('\n').at(-1)).toContain('Mark-Compact')
  })

  test.each([
    ['stauts', 2, 'unknown command "stauts": did you mean status?'],
    ['status --ouptut json', 2, 'unknown flag --ouptut: did you mean --output?'],
    ['status -n plain other', 1, 'namespace plain has no RaftCluster other, only demo'],
    ['status', 1, 'namespace default has no RaftCluster'],
    ['status --context nowhere', 1, 'nowhere'],
    ['status --token wrong', 1, 'the API server does not accept your login'],
  ])('%s exits with %i and says why', async (args, code, message) => {
    const ran = await scene.plugin.run(args)
    expect(ran).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(message) })
    expect(ran.stderr.match(/^error: /gm)).toHaveLength(1)
  })

  test('an unreachable API server is reported in one error', async () => {
    const [port] = await freePorts(1)
    const { code, stderr } = await scene.plugin.run(`status --server https://127.0.0.1:${port}`)
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^error: [^\n]*refused\n$/)])
  })

  test('--kubeconfig and --context choose the namespace as they do for kubectl', async () => {
    const config = JSON.parse(await readFile(scene.server.kubeconfig, 'utf8')) as {
      contexts: object[]
    }
    config.contexts.push({
      name: 'other',
      context: { cluster: 'test', user: 'test', namespace: 'secure' },
    })
    const file = join(scene.plugin.folder, 'two contexts')
    await writeFile(file, JSON.stringify(config))
    const { stdout } = await scene.plugin.run([
      '--context',
      'other',
      'status',
      '--kubeconfig',
      file,
    ])
    expect(stdout).toMatch(/^demo in namespace secure /)
  })

  test('every bundled package is a production dependency, which the bill of materials lists', async () => {
    const program = await readFile(join(scene.plugin.folder, 'kubectl-raftbase'), 'utf8')
    const lock = await readFile(new URL('../../../../package-lock.json', import.meta.url), 'utf8')
    const { packages } = JSON.parse(lock) as {
      packages: Record<string, { version: string; dev?: true }>
    }
    const listed = Object.entries(packages)
      .filter(([, { dev }]) => !dev)
      .map(([path, { version }]) => `${path.split('node_modules/').at(-1)}@${version}`)
    const bundled = Array.from(program.matchAll(/^Package (\S+@\S+) \(/gm), ([, name]) => name!)
    expect(bundled.join(' ')).toMatch(/@kubernetes\/client-node@.* ws@.* yaml@/)
    expect(bundled.filter((name) => !listed.includes(name))).toEqual([])
  })

  test.for(['http', 'socks5'] as const)('port-forward passes a %s proxy', async (kind) => {
    await using proxy = await startProxy(kind, scene.server.url)
    const text = await readFile(scene.server.kubeconfig, 'utf8')
    const KUBECONFIG = join(scene.plugin.folder, `${kind}.kubeconfig`)
    // Only the proxy can reach the server under this address.
    const [port] = await freePorts(1)
    const fields = `https://127.0.0.1:${port}","proxy-url":"${proxy.url}`
    await writeFile(KUBECONFIG, text.replace(scene.server.url, fields))
    const input = `put ${kind} proxied\nget ${kind}\ndel ${kind}\n`
    expect(await scene.plugin.must('shell -n plain', { input, env: { KUBECONFIG } })).toContain(
      'proxied',
    )
  })
}
