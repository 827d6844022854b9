// Tests how the operator loads its credentials: from the mounted ServiceAccount with its rotating
// token and CA, over real TLS, and from kubeconfigs with common mistakes.

import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { describeError } from '../../../lib/telemetry/logger.ts'
import { CONFIG_MAPS } from '../../../operator/src/api/resource-types.ts'
import { openAccess, openKubeconfigAccess } from '../../../operator/src/kube/cluster-access.ts'
import { isKubeError, type KubeError } from '../../../operator/src/kube/errors.ts'
import { loadServiceAccount } from '../../../operator/src/kube/kubeconfig.ts'
import { clientOf } from '../support.ts'

const KEY = { namespace: 'default', name: 'a' }

let root: string
let folder: string
let server: Server | undefined

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'raftbase-access-'))
  folder = root
})

afterEach(async () => {
  server?.closeAllConnections()
  await new Promise<void>((resolve) =>
    server === undefined ? resolve() : server.close(() => resolve()),
  )
  server = undefined
  vi.unstubAllEnvs()
  vi.useRealTimers()
  rmSync(root, { recursive: true, force: true })
})

/** Creates a self-signed certificate. */
function certificate(name: string): { key: string; cert: string } {
  const [key, cert] = [join(folder, `${name}.key`), join(folder, `${name}.crt`)]
  const subject = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1']
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  execFileSync('openssl', ['req', '-x509', ...curve, ...subject, '-keyout', key, '-out', cert], {
    stdio: 'ignore',
  })
  return { key: readFileSync(key, 'utf8'), cert: readFileSync(cert, 'utf8') }
}

/** Starts an API server that only checks the token. */
async function serve(identity: { key: string; cert: string }, port = 0) {
  const seen: string[] = []
  const state = { token: 'first' }
  server = createServer(identity, (request, response) => {
    const { authorization = 'none' } = request.headers
    seen.push(authorization)
    const isRight = authorization === `Bearer ${state.token}`
    const body = { kind: 'Status', code: isRight ? 404 : 401 }
    response.writeHead(isRight ? 404 : 401, { 'content-type': 'application/json' })
    response.end(JSON.stringify(body))
  })
  await new Promise<void>((resolve) => server!.listen(port, '127.0.0.1', resolve))
  return { seen, state, port: (server.address() as AddressInfo).port }
}

function mount(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
}

function open(port: number | undefined, host = '127.0.0.1') {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', host)
  vi.stubEnv('KUBERNETES_SERVICE_PORT', port?.toString())
  return openAccess(() => loadServiceAccount(root))
}

async function failureOf(request: Promise<unknown>): Promise<KubeError> {
  const failure = await request.then(
    () => new Error('it succeeded'),
    (error: unknown) => error,
  )
  if (!isKubeError(failure)) throw failure
  return failure
}

describe('in a pod', () => {
  beforeEach(() => {
    folder = join(root, 'var/run/secrets/kubernetes.io/serviceaccount')
    mkdirSync(folder, { recursive: true })
  })

  test('the operator uses the mounted token, CA and namespace', async () => {
    const identity = certificate('one')
    const api = await serve(identity)
    mount({ token: 'first\n', 'ca.crt': identity.cert, namespace: 'ops\n' })
    const access = await open(api.port)
    const client = clientOf(access)
    expect(await client.get(CONFIG_MAPS, KEY)).toBeUndefined()
    client.close()
    expect([access.namespace, api.seen]).toEqual(['ops', ['Bearer first']])
  })

  test('a token that was replaced is used within a minute, and at once when the old one is refused', async () => {
    const identity = certificate('one')
    const api = await serve(identity)
    mount({ token: 'first', 'ca.crt': identity.cert, namespace: 'ops' })
    vi.setSystemTime(Date.now())
    const access = await open(api.port)
    const client = clientOf(access)
    await client.get(CONFIG_MAPS, KEY)
    mount({ token: 'second' })
    await client.get(CONFIG_MAPS, KEY)
    vi.setSystemTime(Date.now() + 60_001)
    api.state.token = 'second'
    await client.get(CONFIG_MAPS, KEY)
    mount({ token: 'third' })
    api.state.token = 'third'
    await client.get(CONFIG_MAPS, KEY)
    client.close()
    const tokens = ['first', 'first', 'second', 'second', 'third']
    expect(api.seen).toEqual(tokens.map((token) => `Bearer ${token}`))
  })

  test('a rotated CA is trusted after the next read, without a restart', async () => {
    const [one, two] = [certificate('one'), certificate('two')]
    const first = await serve(one)
    mount({ token: 'first', 'ca.crt': one.cert, namespace: 'ops' })
    const client = clientOf(await open(first.port))
    await client.get(CONFIG_MAPS, KEY)
    server?.closeAllConnections()
    await new Promise<void>((resolve) => server!.close(() => resolve()))
    const second = await serve(two, first.port)
    expect((await failureOf(client.get(CONFIG_MAPS, KEY))).code).toBe('unavailable')
    expect(second.seen).toEqual([])
    mount({ 'ca.crt': two.cert })
    expect(await client.get(CONFIG_MAPS, KEY)).toBeUndefined()
    client.close()
    expect(second.seen).toEqual(['Bearer first'])
  })

  test('a server whose certificate is from another CA never receives the token', async () => {
    const api = await serve(certificate('other'))
    mount({ token: 'first', 'ca.crt': certificate('ours').cert, namespace: 'ops' })
    const client = clientOf(await open(api.port))
    const failure = await failureOf(client.get(CONFIG_MAPS, KEY))
    client.close()
    expect([failure.code, failure.details['systemCode']]).toEqual([
      'unavailable',
      'DEPTH_ZERO_SELF_SIGNED_CERT',
    ])
    expect(failure.details['why']).toMatch(/trusted CA.*it is self-signed .*certificate-auth/)
    expect(api.seen).toEqual([])
  })

  test('the error names what is missing, both outside a pod and without the mounted files', async () => {
    const outside = await failureOf(open(1, ''))
    expect(outside.message).toBe('no kubeconfig is given, and the process is not running in a pod')
    const bare = await failureOf(open(1))
    expect(bare.details).toEqual({
      path: join(folder, 'ca.crt'),
      reason: 'does not exist: the pod needs automountServiceAccountToken',
    })
  })

  test('an IPv6 address is put in brackets', async () => {
    mount({ token: 'a', 'ca.crt': 'b', namespace: 'c' })
    const access = await open(6443, 'fd00::1')
    expect(access.server.href).toBe('https://[fd00::1]:6443/')
  })

  test('the address has TLS on every port, and HTTPS_PROXY does not divert it', async () => {
    mount({ token: 'a', 'ca.crt': 'b', namespace: 'c' })
    vi.stubEnv('HTTPS_PROXY', 'http://proxy.invalid')
    expect((await open(8001, 'api.invalid')).server.href).toBe('https://api.invalid:8001/')
    const access = await open(undefined, 'api.invalid')
    expect(access.server.href).toBe('https://api.invalid/')
    expect((await access.credentials()).proxy).toBeUndefined()
  })
})

function kubeconfigPath(): string {
  return join(folder, 'kubeconfig')
}

function writeKubeconfig(config: unknown): void {
  writeFileSync(kubeconfigPath(), JSON.stringify(config))
}

function kubeconfigWith(fields: object): object {
  return {
    'current-context': 'x',
    contexts: [{ name: 'x', context: { cluster: 'x', user: 'x' } }],
    clusters: [{ name: 'x', cluster: { server: 'https://127.0.0.1:1' } }],
    users: [{ name: 'x', user: {} }],
    ...fields,
  }
}

describe('a kubeconfig', () => {
  test.each<[string, unknown, string]>([
    ['is not there', undefined, 'kubeconfig cannot be read'],
    ['is not YAML', '{', 'kubeconfig cannot be read'],
    ['has no context', { 'current-context': 'gone' }, 'kubeconfig has no usable current context'],
    ['is empty', '', 'kubeconfig has no usable current context'],
    [
      'has no server',
      kubeconfigWith({ clusters: [{ name: 'x' }] }),
      'kubeconfig has no usable address of a server',
    ],
  ])('that %s is refused with the reason', async (_what, config, message) => {
    if (typeof config === 'string') writeFileSync(kubeconfigPath(), config)
    else if (config !== undefined) writeKubeconfig(config)
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect([failure.code, failure.message]).toEqual(['malformed', message])
  })

  test('supplies the token, basic credentials or certificate that it names', async () => {
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { token: 'secret' } }] }))
    const token = await (await openKubeconfigAccess(kubeconfigPath())).credentials()
    expect(token.headers).toEqual({ authorization: 'Bearer secret' })
    writeKubeconfig(
      kubeconfigWith({ users: [{ name: 'x', user: { username: 'a', password: 'b' } }] }),
    )
    const basic = await (await openKubeconfigAccess(kubeconfigPath())).credentials()
    expect(basic.headers).toEqual({ authorization: 'Basic YTpi' })
    const { cert, key } = certificate('me')
    const [certData, keyData] = [cert, key].map((text) => Buffer.from(text).toString('base64'))
    const user = { 'client-certificate-data': certData, 'client-key-data': keyData }
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user }] }))
    const { tls } = await (await openKubeconfigAccess(kubeconfigPath())).credentials()
    expect([tls.cert, tls.key].map(String)).toEqual([cert, key])
  })

  test('that has switched to another server does not give its token to the first', async () => {
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { token: 'first' } }] }))
    const access = await openKubeconfigAccess(kubeconfigPath())
    const clusters = [{ name: 'x', cluster: { server: 'https://other.invalid' } }]
    writeKubeconfig(kubeconfigWith({ clusters, users: [{ name: 'x', user: { token: 'other' } }] }))
    access.invalidate()
    expect((await access.credentials()).headers).toEqual({ authorization: 'Bearer first' })
  })

  test('prefers a token file to an inline token, and follows its rotation', async () => {
    const user = { tokenFile: 'tokens/mine', token: 'old' }
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user }] }))
    const missing = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(missing).toMatchObject({
      message: 'token file of the kubeconfig cannot be used',
      details: { path: join(folder, 'tokens/mine'), reason: 'does not exist' },
    })
    mkdirSync(join(folder, 'tokens'))
    mount({ 'tokens/mine': 'first\n' })
    const access = await openKubeconfigAccess(kubeconfigPath())
    expect((await access.credentials()).headers).toEqual({ authorization: 'Bearer first' })
    mount({ 'tokens/mine': '\uFEFFsecond\r\n' })
    expect((await access.credentials()).headers).toEqual({ authorization: 'Bearer second' })
  })

  test('reloads certificate files relative to itself, and prefers inline data', async () => {
    const files = { 'client-certificate': 'my.crt', 'client-key': 'my.key' }
    const cluster = { server: 'https://127.0.0.1:1', 'certificate-authority': './ca.crt' }
    const clusters = [{ name: 'x', cluster }]
    writeKubeconfig(kubeconfigWith({ clusters, users: [{ name: 'x', user: files }] }))
    const [ca, mine, renewed, inside] = ['ca', 'me', 'renewed', 'inside'].map(certificate)
    mount({ 'my.crt': mine!.cert, 'my.key': mine!.key })
    writeFileSync(
      join(folder, 'ca.crt'),
      Buffer.from(`\uFEFFThe authority\r\n${ca!.cert}`, 'utf16le'),
    )
    const access = await openKubeconfigAccess(kubeconfigPath())
    const { tls } = await access.credentials()
    expect([tls.ca, tls.cert, tls.key].map(String)).toEqual([ca!.cert, mine!.cert, mine!.key])
    mount({ 'my.crt': renewed!.cert, 'my.key': renewed!.key })
    expect((await access.credentials()).tls.cert).toEqual(Buffer.from(renewed!.cert))
    mount({ 'my.key': inside!.key })
    const data = { 'client-certificate-data': Buffer.from(inside!.cert).toString('base64') }
    writeKubeconfig(
      kubeconfigWith({ clusters, users: [{ name: 'x', user: { ...files, ...data } }] }),
    )
    access.invalidate()
    expect((await access.credentials()).tls.cert).toEqual(Buffer.from(inside!.cert))
  })

  test.each<[string, object, RegExp]>([
    ['a missing CA file', { 'certificate-authority': 'no.crt' }, /no\.crt does not exist/],
    [
      'a CA file that holds a key',
      { 'certificate-authority': 'x.key' },
      /has a private key, but no/,
    ],
    [
      'CA data that is not a certificate',
      { 'certificate-authority-data': 'aGVsbG8=' },
      /^certificate-authority-data has no certificate/,
    ],
  ])('with %s is refused, and the error names the source', async (_what, fields, reason) => {
    certificate('x')
    const clusters = [{ name: 'x', cluster: { server: 'https://127.0.0.1:1', ...fields } }]
    writeKubeconfig(kubeconfigWith({ clusters }))
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(failure.details['reason']).toMatch(reason)
  })

  test.each([
    ['the mark of an example', '```yaml\nkind: Config\n```\n', 'line 1 has ```'],
    ['a non-breaking space', 'kind: Config\nusers:\u00A0[]\n\tb: c\n', 'line 2 has a non-breaking'],
  ])('that was copied with %s gets an error that says so', async (_what, text, reason) => {
    writeFileSync(kubeconfigPath(), text)
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(failure.details['reason']).toContain(reason)
  })

  test('that is damaged gets an error with the line number and none of its secrets', async () => {
    writeFileSync(kubeconfigPath(), 'users:\n- name: a\n  user:\n    token: secret\n\tb: c\n')
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(failure.details['reason']).toMatch(/line 5 begins with a tab/)
    expect(JSON.stringify(describeError(failure))).not.toContain('secret')
  })

  test.each<[string, object, RegExp]>([
    [
      'no current context',
      { 'current-context': '' },
      /no current context: .*use-context NAME" \(x\)/,
    ],
    ['one that is not there', { 'current-context': 'y' }, /no context y/],
    ['a user that is not there', { users: [{ name: 'z', user: {} }] }, /no user x.*it has z/],
    ['a cluster that is not there', { clusters: [] }, /no cluster x.*it has none/],
  ])('with %s gets an error that lists the available names', async (_what, fields, reason) => {
    writeKubeconfig(kubeconfigWith(fields))
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(failure.details['reason']).toMatch(reason)
  })

  test('runs its credential plugin, relative to itself, once for concurrent requests', async () => {
    const script = [
      '#!/bin/sh',
      'echo run >> "$COUNT"',
      String.raw`printf '{"status":{"token":"%s","expirationTimestamp":"2020-01-01T00:00:00Z"}}' "$(echo "$KUBERNETES_EXEC_INFO" | tr -d '"')"`,
    ]
    mkdirSync(join(folder, 'bin'))
    writeFileSync(join(folder, 'bin/login'), script.join('\n'), { mode: 0o755 })
    const count = join(folder, 'count')
    const exec = {
      apiVersion: 'client.authentication.k8s.io/v1beta1',
      command: './bin/login',
      env: [{ name: 'COUNT', value: count }],
      provideClusterInfo: true,
    }
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { exec } }] }))
    const access = await openKubeconfigAccess(kubeconfigPath())
    const [one, two] = await Promise.all([access.credentials(), access.credentials()])
    expect(one.headers).toEqual({
      authorization:
        'Bearer {kind:ExecCredential,apiVersion:client.authentication.k8s.io/v1beta1,' +
        'spec:{interactive:false,cluster:{server:https://127.0.0.1:1}}}',
    })
    expect([two, readFileSync(count, 'utf8')]).toEqual([one, 'run\n'])
  })

  test('reports the output of a credential plugin that fails', async () => {
    const exec = { command: 'sh', args: ['-c', 'echo please log in first >&2; exit 1'] }
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { exec } }] }))
    const access = await openKubeconfigAccess(kubeconfigPath())
    const failure = await failureOf(access.credentials())
    expect([failure.code, failure.details['reason']]).toEqual([
      'unauthorized',
      'please log in first',
    ])
  })

  test.each<[object, string]>([
    [{ contexts: { name: 'x' } }, 'has no list under contexts: begin each entry with "- "'],
    [{ users: 'x' }, 'has no list under users: begin each entry with "- "'],
    [{ clusters: [null] }, 'has an empty entry under clusters: remove its "-"'],
  ])('with %j gets an error that explains list syntax', async (fields, reason) => {
    writeKubeconfig(kubeconfigWith(fields))
    const failure = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(failure.details).toEqual({ path: kubeconfigPath(), reason })
  })

  test.each([
    [['./absent'], /absent, the credential plugin, is not found: install it/],
    [['./kubeconfig'], /kubeconfig, the credential plugin, may not be run .*chmod/],
    [['false'], /^false, the credential plugin, failed without any output/],
    [['echo', 'secret'], /^echo, the credential plugin, has to print an ExecCredential/],
    [['echo', '{"token":"secret"}'], /has to print an ExecCredential/],
  ])(
    'with the credential plugin %j gets an error that names the plugin and the problem',
    async ([command, ...args], reason) => {
      writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { exec: { command, args } } }] }))
      const access = await openKubeconfigAccess(kubeconfigPath())
      const failure = await failureOf(access.credentials())
      expect(failure.details['reason']).toMatch(reason)
      expect(JSON.stringify(describeError(failure))).not.toContain('secret')
    },
  )

  test('passes the CA to a credential plugin in any encoding, and names a CA file that is missing', async () => {
    const script = 'printf %s "$KUBERNETES_EXEC_INFO" >&2; exit 1'
    const exec = { command: 'sh', args: ['-c', script], provideClusterInfo: true }
    const cluster = { server: 'https://127.0.0.1:1', 'certificate-authority': 'ca.crt' }
    const users = [{ name: 'x', user: { exec } }]
    writeKubeconfig(kubeconfigWith({ clusters: [{ name: 'x', cluster }], users }))
    const missing = await failureOf(openKubeconfigAccess(kubeconfigPath()))
    expect(missing.details['reason']).toMatch(/^certificate-authority .*ca\.crt does not exist$/)
    const { cert } = certificate('ca')
    writeFileSync(join(folder, 'ca.crt'), `\uFEFF${cert}`, 'utf16le')
    const told = await failureOf((await openKubeconfigAccess(kubeconfigPath())).credentials())
    expect(told.details['reason']).toContain(Buffer.from(cert).toString('base64'))
  })

  test('takes a token out of its quotes, and names a file that has more than a token', async () => {
    writeKubeconfig(kubeconfigWith({ users: [{ name: 'x', user: { tokenFile: 'token' } }] }))
    mount({ token: '"a.b" \r\n' })
    const access = await openKubeconfigAccess(kubeconfigPath())
    expect((await access.credentials()).headers).toEqual({ authorization: 'Bearer a.b' })
    for (const token of ['a.\nb\n', 'Bearer a.b', 'a.…']) {
      mount({ token })
      expect((await failureOf(access.credentials())).details).toEqual({
        path: join(folder, 'token'),
        reason: expect.stringContaining('save the token alone, on one line'),
      })
    }
  })

  test('may name a server without TLS, such as kubectl proxy, and may be saved by a Windows editor', async () => {
    const clusters = [{ name: 'x', cluster: { server: 'http://127.0.0.1:8001' } }]
    const config = JSON.stringify(kubeconfigWith({ clusters }))
    writeFileSync(kubeconfigPath(), Buffer.from(`\uFEFF${config}`, 'utf16le'))
    const access = await openKubeconfigAccess(kubeconfigPath())
    expect([access.server.href, (await access.credentials()).headers]).toEqual([
      'http://127.0.0.1:8001/',
      {},
    ])
  })
})
