// The bundled plugin and the operator's client log in to a real API server in each way that kubectl
// offers. The users have no permissions, so each refusal names the user that the server has seen.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { CONFIG_MAPS } from '../../../operator/src/api/resource-types.ts'
import {
  type ClusterAccess,
  openAccess,
  openKubeconfigAccess,
} from '../../../operator/src/kube/cluster-access.ts'
import { serverMessageOf } from '../../../operator/src/kube/errors.ts'
import { loadServiceAccount } from '../../../operator/src/kube/kubeconfig.ts'
import { clientOf } from '../support.ts'
import { ApiServer, hasApiServer } from '../../support/api-server.ts'
import { testCa, leaf } from '../../support/certificates.ts'
import { hasPrograms } from '../../support/tools.ts'
import { Plugin } from './support/plugin.ts'
import { startProxy } from './support/proxy.ts'

const CA = testCa('users')
const ALICE = { 'client-certificate': 'alice.crt', 'client-key': 'alice.key' }
const IS_ALICE = 'User "alice" cannot list'
const EXEC = { apiVersion: 'client.authentication.k8s.io/v1', interactiveMode: 'IfAvailable' }

let server: ApiServer
let plugin: Plugin

function write(name: string, content: string | object): string {
  const path = join(plugin.folder, 'files', name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content), {
    mode: 0o700,
  })
  return path
}

function kubeconfig(user: object, fields: object = {}): string {
  const cluster = { server: server.url, 'certificate-authority': 'ca.crt', ...fields }
  return write(randomUUID(), {
    'current-context': 'x',
    contexts: [{ name: 'x', context: { cluster: 'x', user: 'x' } }],
    clusters: [{ name: 'x', cluster }],
    users: [{ name: 'x', user }],
  })
}

function execCredential(commonName: string): object {
  const { certificate: clientCertificateData, key: clientKeyData } = leaf(CA, { commonName })
  const status = {
    clientCertificateData,
    clientKeyData,
    expirationTimestamp: '2020-01-01T00:00:00Z',
  }
  return { apiVersion: EXEC.apiVersion, kind: 'ExecCredential', status }
}

async function pluginSays(KUBECONFIG: string, flags = '', env = {}): Promise<string> {
  return (await plugin.run(`status ${flags}`.trim(), { env: { KUBECONFIG, ...env } })).stderr
}

function operatorWith(access: ClusterAccess): () => Promise<unknown> {
  const client = clientOf(access)
  onTestFinished(() => client.close())
  return () => client.list(CONFIG_MAPS, { timeoutMs: 60_000 }).catch(serverMessageOf)
}

async function listen(mock: http.Server): Promise<string> {
  onTestFinished(() => mock.close().closeAllConnections())
  await once(mock.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(mock.address() as AddressInfo).port}`
}

function idToken(exp: number): string {
  return `e30.${Buffer.from(JSON.stringify({ exp })).toString('base64url')}.e30`
}

describe.runIf(hasApiServer('logins'))('on a real API server', () => {
  beforeAll(async () => {
    const PATH = [process.env['KUBEBUILDER_ASSETS'], process.env['PATH']].join(delimiter)
    plugin = await Plugin.build({ PATH, KUBERNETES_SERVICE_HOST: '', NO_PROXY: '', no_proxy: '' })
    server = await ApiServer.start([`--client-ca-file=${write('users.crt', CA.certificate)}`])
    const alice = leaf(CA, { commonName: 'alice' })
    write('alice.crt', alice.certificate)
    write('alice.key', alice.key)
    write('token', `${server.token}\n`)
    write('login', `#!/bin/sh\ncat '${write('alice.json', execCredential('alice'))}'`)
    cpSync(server.certificateAuthority, write('ca.crt', ''))
  }, 180_000)

  afterAll(async () => {
    await server?.stop()
    await plugin?.remove()
  })

  test.each([
    ['a client certificate', ALICE],
    ['a token file and impersonation', { tokenFile: 'token', as: 'alice' }],
    ['an exec plugin', { exec: { ...EXEC, command: './login' } }],
  ])('both log in with %s', async (_what, user) => {
    const file = kubeconfig(user)
    expect(await pluginSays(file)).toContain(IS_ALICE)
    expect(await operatorWith(await openKubeconfigAccess(file))()).toContain(IS_ALICE)
  })

  test('the operator takes the rotated token of its ServiceAccount', async () => {
    const mount = 'var/run/secrets/kubernetes.io/serviceaccount'
    cpSync(server.certificateAuthority, write(`${mount}/ca.crt`, ''))
    write(`${mount}/token`, 'expired')
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1')
    vi.stubEnv('KUBERNETES_SERVICE_PORT', new URL(server.url).port)
    const ask = operatorWith(
      await openAccess(() => loadServiceAccount(join(plugin.folder, 'files'))),
    )
    await server.mustKubectl(['create', 'serviceaccount', 'robot'])
    write(`${mount}/token`, await server.mustKubectl(['create', 'token', 'robot']))
    expect(await ask()).toContain('system:serviceaccount:default:robot')
  })

  test.each(['no', 'http', 'socks5'] as const)(
    'the operator presents a renewed certificate with %s proxy',
    async (kind) => {
      await using proxy = kind === 'no' ? undefined : await startProxy(kind, server.url)
      const exec = { command: 'cat', args: [write('next.json', execCredential('alice'))] }
      const ask = operatorWith(
        await openKubeconfigAccess(kubeconfig({ exec }, { 'proxy-url': proxy?.url })),
      )
      expect(await ask()).toContain(IS_ALICE)
      write('next.json', execCredential('bob'))
      expect(await ask()).toContain('User "bob"')
      expect(proxy?.requests.length).not.toBe(0)
    },
  )

  test.each(['http', 'socks5'] as const)(
    'HTTPS_PROXY names a %s proxy, which resolves the name',
    async (kind) => {
      await using proxy = await startProxy(kind, server.url)
      const ask = (host: string, flags: string) =>
        pluginSays(kubeconfig(ALICE), `-s ${server.url.replace('127.0.0.1', host)} ${flags}`, {
          HTTPS_PROXY: proxy.url,
        })
      expect(await ask('api.localhost', '--tls-server-name localhost')).toContain(IS_ALICE)
      expect(proxy.requests[0]).toContain('api.localhost')
    },
  )

  test.each(['http', 'socks5'] as const)(
    'the IP address of a server is verified behind a %s proxy',
    async (kind) => {
      await using proxy = await startProxy(kind, server.url)
      const ask = (host: string) =>
        pluginSays(
          kubeconfig(ALICE, {
            server: server.url.replace('127.0.0.1', host),
            'proxy-url': proxy.url,
          }),
        )
      expect(await ask('[::1]')).toContain(IS_ALICE)
      expect(proxy.requests[0]).not.toContain('CONNECT ::1')
      expect(await ask('127.0.0.2')).toContain('certificate')
    },
  )

  test('--request-timeout ends the wait for a silent proxy', async () => {
    await using proxy = await startProxy('silent', server.url)
    const file = kubeconfig(ALICE, { 'proxy-url': proxy.url })
    expect(await pluginSays(file, '--request-timeout 200ms')).toContain('has not answered within')
  })

  test('the first file of KUBECONFIG wins, and missing or empty files are skipped', async () => {
    const first = write(
      'other/first',
      [
        'current-context: mine',
        'clusters: [{ name: unfinished, cluster: {} }]',
        'contexts: [{ name: mine, context: { <<: { cluster: x, user: x }, namespace: ours } }]',
        'users: [{ name: x, user: { tokenFile: ../token, as: Жора } }]',
      ].join('\n'),
    )
    const list = [`${first}.missing`, '', write('empty', ''), first, kubeconfig(ALICE)]
    expect(await pluginSays(list.join(delimiter))).toMatch(/User "Жора" .* namespace "ours"/)
  })

  test('without KUBECONFIG the home directory counts, and no address is assumed', async () => {
    const HOME = dirname(write('empty', ''))
    expect(await pluginSays('', '', { HOME })).toContain('no kubeconfig')
    cpSync(
      kubeconfig({ token: server.token, as: 'alice' }, { 'certificate-authority': '../ca.crt' }),
      write('.kube/config', ''),
    )
    expect(await pluginSays('', '', { HOME })).toContain(IS_ALICE)
  })

  test.each([
    ['--certificate-authority files/ca.crt', {}, IS_ALICE],
    ['--insecure-skip-tls-verify', {}, IS_ALICE],
    ['', { SSL_CERT_FILE: 'files/ca.crt' }, IS_ALICE],
    ['--certificate-authority files/users.crt', {}, 'authority'],
    ['--certificate-authority files/ca.crt --insecure-skip-tls-verify', {}, 'insecure'],
  ])('flags replace a kubeconfig: %s %j [nightly]', async (trust, env, said) => {
    const login = '--client-certificate files/alice.crt --client-key files/alice.key'
    expect(
      await pluginSays(write('empty', ''), `-s ${server.url} ${login} ${trust}`, env),
    ).toContain(said)
  })

  test.each([
    ['DenyAll', 'forbids the exec plugin cat'],
    ['Allowlist\ncredentialPluginAllowlist: [{ command: /x/cat }]', 'forbids the exec plugin cat'],
    ['Allowlist\r\ncredentialPluginAllowlist: [{ command: cat }]', IS_ALICE],
    ['AllowAll', IS_ALICE],
  ])("kuberc's policy %j applies to an exec plugin [nightly]", async (policy, said) => {
    const args = [write(randomUUID(), execCredential('alice'))]
    const head = '\uFEFFapiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference'
    const KUBERC = write(randomUUID(), `${head}\ncredentialPluginPolicy: ${policy}`)
    const file = kubeconfig({ exec: { ...EXEC, command: 'cat', args } })
    expect(await pluginSays(file, '', { KUBERC })).toContain(said)
  })

  test('--token replaces an exec plugin, and each --as-group counts', async () => {
    const file = kubeconfig({ exec: { ...EXEC, command: 'false' } })
    const flags = `--token ${server.token} --as bob --as-group a --as-group system:masters`
    expect(await pluginSays(file, flags)).toContain('knows no raftclusters')
  })

  test('a server without TLS gets the path prefix and impersonation, but no token', async () => {
    const seen: http.IncomingMessage[] = []
    const host = await listen(
      http.createServer((request, response) => {
        seen.push(request)
        response.writeHead(403).end()
      }),
    )
    const user = { token: 'secret', as: 'bob', 'as-user-extra': { 'a/b': ['c'] } }
    await pluginSays(kubeconfig(user, { server: `http://${host}/prefix/` }), '--as-uid 7')
    expect(seen[0]?.url).toMatch(/^\/prefix\/apis\//)
    expect(seen[0]?.headers).toMatchObject({
      'impersonate-uid': '7',
      'impersonate-extra-a%2fb': 'c',
    })
    expect(seen[0]?.headers).not.toHaveProperty('authorization')
  })

  test.runIf(hasPrograms('a login in a terminal', 'script'))(
    'an exec plugin can ask its user',
    async () => {
      const exec = { ...EXEC, command: 'sh', args: ['-c', 'echo Which? >&2; read -r f; cat "$f"'] }
      const running = plugin.startInTerminal('status --as alice', {
        KUBECONFIG: kubeconfig({ exec }),
      })
      onTestFinished(() => running.kill())
      await running.printsMatch(/Which\?/)
      running.type(
        `${write('admin.json', { ...execCredential('admin'), status: { token: server.token } })}\n`,
      )
      await running.ended
      expect(running.stdout).toContain(IS_ALICE)
    },
  )

  test('an expired OIDC token is refreshed, and the new refresh token is saved', async () => {
    const { certificate: cert, key } = leaf(CA)
    const fresh = idToken(2 ** 32)
    const mock = https.createServer({ cert, key }, ({ url, headers }, response) => {
      const tokens = { access_token: 'a', id_token: fresh, refresh_token: 'rotated' }
      const body = {
        ...tokens,
        token_endpoint: `https://${headers.host}/token`,
        message: headers.authorization,
      }
      response.writeHead(url!.startsWith('/apis') ? 403 : 200, {
        'content-type': 'application/json',
      })
      response.end(JSON.stringify(body))
    })
    const url = `https://${await listen(mock)}`
    const config = {
      'client-id': 'a',
      'id-token': idToken(1),
      'refresh-token': 'first',
      'idp-issuer-url': url,
      'idp-certificate-authority-data': btoa(CA.certificate),
    }
    const file = kubeconfig(
      { 'auth-provider': { name: 'oidc', config } },
      { server: url, 'certificate-authority': 'users.crt' },
    )
    expect(await pluginSays(file)).toContain(`Bearer ${fresh}`)
    expect(readFileSync(file, 'utf8')).toContain('refresh-token: rotated')
  })
})
