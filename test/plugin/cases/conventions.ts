// What kubectl and krew expect of a plugin: flags, exit codes, one file, an archive and a manifest.

import { createHash } from 'node:crypto'
import { mkdir, mkdtemp, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { VERSION } from '../../../operator/src/version.ts'
import { runCommand } from '../../support/command.ts'
import { eventually } from '../../support/eventually.ts'
import { freePorts } from '../../support/free-ports.ts'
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

  test('it collects its heap as the last thing, so that its exit waits for no compiler thread', async () => {
    const argv = ['--trace-gc', join(scene.plugin.folder, 'kubectl-raftbase'), 'version']
    const { code, stdout } = await runCommand(process.execPath, argv, WAIT)
    expect(code).toBe(0)
    expect(stdout).toMatch(/Mark-Compact.* testing/)
  })

  test.each([
    ['stauts', 2, 'unknown command "stauts": did you mean status?'],
    ['status --ouptut json', 2, 'unknown flag --ouptut: did you mean --output?'],
    ['status -n plain other', 1, 'namespace plain has no RaftCluster other, only demo'],
    ['status', 1, 'namespace default has no RaftCluster'],
    ['status --context nowhere', 1, 'nowhere'],
    ['status --token wrong', 1, 'the API server does not accept your login'],
  ])('%s ends with %i and says why', async (args, code, message) => {
    const ran = await scene.plugin.run(args)
    expect(ran).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(message) })
    expect(ran.stderr.match(/^error: /gm)).toHaveLength(1)
  })

  test('an API server that does not listen is one error', async () => {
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

  test('the way to the API server is closed to other users, and gone when the plugin is killed', async (context) => {
    const TMPDIR = await mkdtemp(join(tmpdir(), 'plugin-'))
    context.onTestFinished(() => runCommand('rm', ['-r', TMPDIR], WAIT).then(() => undefined))
    const running = scene.plugin.start('logs -f -n secure', { TMPDIR })
    context.onTestFinished(() => running.kill())
    await running.prints(/demo-0/)
    const [folder] = await readdir(TMPDIR)
    expect((await stat(join(TMPDIR, folder!))).mode & 0o777).toBe(0o700)
    await running.kill()
    await eventually(
      'the folder is gone',
      async () => (await readdir(TMPDIR)).length === 0 || undefined,
      WAIT,
    )
  })
}
