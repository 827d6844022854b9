// Backups behind a proxy, and S3 credentials from a web identity token. Every server is a mock on
// loopback, and the S3 library is kept from the metadata service and from the user's profiles.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { readProxies } from '../../../../member/src/server/backup/proxy.ts'
import { startProxy } from '../../../operator/plugin/support/proxy.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import { backup, refused, sample, serve, temporaryFolder } from './support.ts'

const { bytes } = await sample(3)
const VERIFIED = { result: 'verified' }

function setVariables(variables: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
}

function saved(content: string): string {
  const path = join(temporaryFolder(), 'file')
  writeFileSync(path, content)
  return path
}

function verifyInBucket(server: string, ...flags: readonly string[]) {
  return backup('verify', 's3://backups/one', `--s3-endpoint=${server}`, ...flags)
}

function verifyAtUrl(server: string, ...flags: readonly string[]) {
  return backup('verify', `${server}/backups/one`, ...flags)
}

beforeEach(() => {
  for (const name of Object.keys(process.env)) {
    if (/^AWS_|_PROXY$/i.test(name)) vi.stubEnv(name, undefined)
  }
  setVariables({
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_ACCESS_KEY_ID: 'made-up',
    AWS_SECRET_ACCESS_KEY: 'made-up',
    NODE_USE_ENV_PROXY: '1',
  })
})
afterEach(() => void vi.unstubAllEnvs())

const STORAGES = [
  ['a bucket', verifyInBucket],
  ['a URL', verifyAtUrl],
] as const

test.each(STORAGES)('%s is read through HTTP_PROXY, unless it is exempt', async (_, verify) => {
  const direct = await serve((_request, response) => response.writeHead(403).end())
  const proxy = await serve((_request, response) => response.end(bytes))
  setVariables({ HTTP_PROXY: new URL(proxy).host })
  expect(await verify(direct)).toMatchObject(VERIFIED)
  setVariables({ NO_PROXY: '.svc, 127.0.0.0/24' })
  expect(await verify(direct)).toMatchObject(refused('STORAGE_DENIED'))
  setVariables({ NO_PROXY: undefined, NODE_USE_ENV_PROXY: undefined })
  expect(await verify(direct)).toMatchObject(refused('STORAGE_DENIED'))
})

test.each(STORAGES)('%s behind HTTPS_PROXY must still be trusted', async (_, verify) => {
  const ca = testCa()
  const server = await serve((_request, response) => response.end(bytes), leaf(ca))
  await using proxy = await startProxy('http', server)
  setVariables({ HTTPS_PROXY: proxy.url.replace('//', '//me:100%@') })
  expect(await verify(server, `--storage-cacert=${saved(ca.certificate)}`)).toMatchObject(VERIFIED)
  expect(proxy.requests[0]).toContain(`Basic ${btoa('me:100%')}`)
  expect(await verify(server)).toMatchObject(refused('STORAGE_UNTRUSTED'))
})

test('a failure names the proxy, and never its password', async () => {
  const server = await serve((_request, response) => response.destroy())
  setVariables({ HTTP_PROXY: server.replace('//', '//me:secret@') })
  const broken = await verifyAtUrl(server)
  expect(broken['cure']).toContain(`HTTP_PROXY=${server}`)
  setVariables({ HTTP_PROXY: 'http://me:secret@' })
  const invalid = await verifyAtUrl(server)
  expect(invalid).toMatchObject(refused('CONFIG_INVALID', 'HTTP_PROXY is not a URL'))
  expect(JSON.stringify([broken, invalid])).not.toContain('secret')
})

test('NO_PROXY covers subdomains and CIDR blocks', () => {
  const { proxyEnv } = readProxies({ no_proxy: 'svc,172.17.0.1/12', NODE_USE_ENV_PROXY: '1' })
  expect(proxyEnv.NO_PROXY).toBe('svc,.svc,172.16.0.0-172.31.255.255')
})

test('a web identity token is exchanged for keys, and its problems are not blamed on S3', async () => {
  const sts = await serve((request, response) => {
    void text(request).then((body) => {
      const isValid = new URLSearchParams(body).get('WebIdentityToken') === 'valid'
      return response.writeHead(isValid ? 200 : 400).end(isValid ? GRANTED : DENIED)
    })
  })
  const bucket = await serve(({ headers }, response) => {
    response.writeHead(headers['x-amz-security-token'] === 'session' ? 200 : 403).end(bytes)
  })
  setVariables({
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    AWS_ENDPOINT_URL_STS: sts,
    AWS_ROLE_ARN: 'arn:aws:iam::000000000000:role/backups',
  })
  const verifyWith = (tokenFile: string) => {
    setVariables({ AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile })
    return verifyInBucket(bucket, '--s3-ambient-credentials')
  }
  expect(await verifyWith(saved('valid'))).toMatchObject(VERIFIED)
  expect(await verifyWith(saved('old'))).toMatchObject(refused('STORAGE_DENIED', 'STS answers'))
  const absent = join(temporaryFolder(), 'token')
  expect(await verifyWith(absent)).toMatchObject(refused('CREDENTIALS_MISSING', absent))
  expect((await verifyInBucket(bucket))['cure']).toContain('-s3-ambient-credentials')
})

const DENIED = '<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>'
const GRANTED = `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
  <AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey>
  <SessionToken>session</SessionToken><Expiration>9999-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`
