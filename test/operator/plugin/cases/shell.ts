// Tests `shell` against real members: from flags, pipes and a terminal, with and without TLS, users
// and permissions.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasPrograms } from '../../../support/tools.ts'
import { ROOT_PASSWORD, type Scene } from '../support/scene.ts'
import { FORWARDS, READS_CLUSTERS, READS_PODS } from './status.ts'

export function shellCases(scene: Scene): void {
  test.each(['plain', 'secure'])(
    'runs a piped script that was saved by a Windows editor (%s)',
    async (namespace) => {
      const large = 'x'.repeat(1_000_000)
      const script = [
        '\uFEFF# a comment',
        `put 'pipe/a b' {"a":1}`,
        String.raw`put "pipe/../\xff" "one\ntwo"`,
        `put large ${large}`,
        '',
        "get 'pipe/a b'",
        'list pipe/',
        'get large',
        'del large',
      ]
      const lines = (
        await scene.plugin.must(`shell -n ${namespace}`, { input: script.join('\r\n') })
      ).split('\n')
      expect(
        lines.map((line) =>
          line === large ? 'LARGE' : line.replace(/revision \d+/, 'revision N'),
        ),
      ).toEqual([
        ...Array<string>(3).fill('OK, revision N'),
        '{"a":1}',
        String.raw`"pipe/../\xff" "one\ntwo"`,
        `'pipe/a b' {"a":1}`,
        'LARGE',
        'deleted 1, revision N',
        '',
      ])
    },
  )

  test('changes nothing when a later line is malformed, and stops at the first error', async () => {
    const malformed = await scene.plugin.run('shell -n plain', {
      input: 'put early 1\nput a b c\n',
    })
    expect(malformed).toEqual({
      code: 1,
      stdout: '',
      stderr: 'error: line 2: put takes KEY VALUE: put quotes around words with spaces\n',
    })
    const stopped = await scene.plugin.run([
      'shell',
      '-n',
      'plain',
      '-c',
      'get early',
      '-c',
      'put late 1',
    ])
    expect(stopped).toEqual({
      code: 1,
      stdout: '',
      stderr: 'error: line 1: there is no key early\n',
    })
  })

  test('watches from a revision, as JSON', async (context) => {
    const put = await scene.plugin.must([
      'shell',
      '-n',
      'secure',
      '-o',
      'json',
      '-c',
      'put w/a 1',
      '-c',
      'del w/a',
    ])
    const { revision } = JSON.parse(put.split('\n')[0]!) as { revision: number }
    const running = scene.plugin.start([
      'shell',
      '-n',
      'secure',
      '-o',
      'json',
      '-c',
      `watch w/ ${revision - 1}`,
    ])
    context.onTestFinished(() => running.kill())
    await running.printsMatch(/"delete".*\n/)
    expect(running.stdout).toMatch(
      /^{"type":"put","key":"w\/a","value":"1".*}\n{"type":"delete","key":"w\/a".*}\n$/,
    )
  })

  test('in a terminal continues after an error and after Ctrl-C, and escapes control characters in values', async (context) => {
    context.skip(process.platform !== 'linux' || !hasPrograms('the shell at a terminal', 'script'))
    const running = scene.plugin.startInTerminal('shell -n plain')
    context.onTestFinished(() => running.kill())
    await running.printsMatch(/Connected to demo-\d.*demo> /s)
    running.type('gte x\r')
    await running.printsMatch(/did you mean get\?/)
    running.type('put tty/a "\\x1b[31m"\rget tty/a\rwatch tty/ 1\r')
    await running.printsMatch(/\d+ put tty\/a "\\x1b\[31m"/)
    running.type('\x03members\r')
    await running.printsMatch(/demo-\d +leader/)
    running.type('\\q\r')
    expect(await running.ended).toBe(0)
    expect(running.stdout).not.toContain('\x1b[31m')
  })

  test('names the one permission that is missing [nightly]', async () => {
    const secret = {
      apiGroups: [''],
      resources: ['secrets'],
      verbs: ['get'],
      resourceNames: ['demo-client-tls'],
    }
    const users = [
      ['no-forward', [secret], /cannot (get|create) resource "pods\/portforward"/],
      [
        'no-secrets',
        [FORWARDS],
        /need a certificate from demo-client-tls.*cannot get resource "secrets"/,
      ],
      [
        'no-root',
        [FORWARDS, secret],
        /need a user: secrets "demo-root" is forbidden.*--login USER/,
      ],
    ] as const
    for (const [user, rules, message] of users) {
      await scene.allow(user, 'secure', [READS_CLUSTERS, READS_PODS, ...rules])
      const { code, stderr } = await scene.plugin.run(`shell -n secure --as ${user} -c keys`)
      expect([code, ...stderr.split('\n')]).toEqual([
        1,
        expect.stringMatching(message),
        expect.stringContaining('Ask an administrator'),
        '',
      ])
    }
    const file = join(scene.plugin.folder, 'password')
    await writeFile(file, `\uFEFF${ROOT_PASSWORD}\r\n`)
    const login = 'shell -n secure --as no-root -c members --login root'
    expect(await scene.plugin.must(`${login} --password-file ${file}`)).toMatch(/demo-0 +leader/)
    const wrong = await scene.plugin.run(login, { env: { RAFTBASE_PASSWORD: 'wrong' } })
    expect([wrong.code, wrong.stderr]).toEqual([
      1,
      expect.stringContaining('the user or the password is wrong'),
    ])
  })
}

export function brokenTunnelCases(scene: Scene): void {
  const shell = ['shell', '-n', 'plain', '--member', 'demo-0', '-c']

  test('during a read is reopened once', async () => {
    scene.kubelet.breaksAt.push('GET /v1/status')
    const { code, stderr } = await scene.plugin.run([...shell, 'put tunnel 1'])
    expect([code, stderr, scene.kubelet.breaksAt]).toEqual([0, '', []])
  })

  test('during a write leaves the outcome unknown', async () => {
    scene.kubelet.breaksAt.push('PUT ')
    const { code, stderr } = await scene.plugin.run([...shell, 'put tunnel 2'])
    expect([code, stderr]).toEqual([1, expect.stringContaining('may or may not have been made')])
  })
}
