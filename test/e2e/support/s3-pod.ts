// A real S3 server in a pod, with a certificate from a private CA and the bucket `backups`. A
// second container lists the bucket's files.

import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCa, issueCertificate } from '../../../lib/pki/certificate.ts'
import { runCommand } from '../../support/command.ts'
import { S3_BUCKET, S3_KEYS } from '../../support/s3-server.ts'
import { apply, kubectl } from './kubectl.ts'
import { RUN } from './run.ts'

export const S3_POD = 'storage'
const IMAGE = 'raftbase/test-s3:latest'
const [S3_PORT, LIST_PORT] = [7070, 8000]
const DAY_MS = 24 * 3_600_000
const LOCKED = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } }

const LIST = `
http.createServer((_request, answer) => {
  const sum = (name) => require('crypto').hash('sha256', fs.readFileSync('/bucket/' + name))
  const names = fs.globSync('**/*.snap', { cwd: '/bucket' })
  answer.end(JSON.stringify(Object.fromEntries(names.map((name) => [name, sum(name)]))))
}).listen(${LIST_PORT})`

/**
 * Resolves once the server is ready, with its endpoint and the CA that clients must trust.
 * `program` is the static binary.
 */
export async function startS3Pod(
  namespace: string,
  program: string,
): Promise<{ readonly endpoint: string; readonly caCertificate: string }> {
  await bringImage(program)
  const validity = { notBeforeMs: Date.now() - DAY_MS, notAfterMs: Date.now() + DAY_MS }
  const ca = createCa({ commonName: 'storage authority', ...validity })
  const host = `${S3_POD}.${namespace}.svc`
  const request = { commonName: S3_POD, usages: ['server'], hosts: [host], ...validity } as const
  const { certificate, key } = issueCertificate(request, ca)
  const head = { apiVersion: 'v1', metadata: { name: S3_POD, labels: { app: S3_POD } } }
  // The Service is headless, because a cluster IP would route to the pod only some seconds later.
  const items = [
    { ...head, kind: 'Secret', stringData: { 'tls.crt': certificate, 'tls.key': key } },
    {
      ...head,
      kind: 'Service',
      spec: { clusterIP: 'None', selector: { app: S3_POD }, ports: [{ port: S3_PORT }] },
    },
    { ...head, kind: 'Pod', spec: podSpec() },
  ]
  await apply(namespace, { apiVersion: 'v1', kind: 'List', items })
  const wait = ['wait', 'pod', S3_POD, '-n', namespace, '--for=condition=Ready', '--timeout=90s']
  await kubectl(wait, { timeoutMs: 100_000 })
  return { endpoint: `https://${host}:${S3_PORT}`, caCertificate: ca.certificate }
}

/** The SHA-256 of each backup in the bucket, by its key. */
export async function storedFiles(namespace: string): Promise<Readonly<Record<string, string>>> {
  const path = `/api/v1/namespaces/${namespace}/pods/${S3_POD}:${LIST_PORT}/proxy/`
  return JSON.parse(await kubectl(['get', '--raw', path])) as Record<string, string>
}

export async function stopS3Pod(namespace: string): Promise<void> {
  await kubectl(['delete', 'pod', S3_POD, '-n', namespace, '--ignore-not-found', '--wait=false'])
}

async function bringImage(program: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-s3-image-'))
  try {
    copyFileSync(program, join(directory, 'server'))
    const dockerfile = 'FROM scratch\nCOPY server /server\nENTRYPOINT ["/server"]\n'
    writeFileSync(join(directory, 'Dockerfile'), dockerfile)
    const load =
      RUN.cluster === 'kind'
        ? `kind load docker-image --name raftbase-e2e-${RUN.id}`
        : process.env['E2E_LOAD_IMAGE'] || 'true'
    const script = `docker build --tag ${IMAGE} "$0" && ${load} ${IMAGE}`
    const { code, stderr } = await runCommand('sh', ['-c', script, directory], {
      timeoutMs: 180_000,
    })
    if (code !== 0) throw new Error(`the image of the S3 server was not made\n${stderr}`)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

function podSpec(): object {
  const tls = ['--cert', '/tls/tls.crt', '--key', '/tls/tls.key']
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: 1,
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 65532,
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [
      {
        name: 's3',
        image: IMAGE,
        imagePullPolicy: 'Never',
        args: [`--port=:${S3_PORT}`, '--quiet', ...tls, 'posix', '--sidecar=/meta', '/data'],
        env: [
          { name: 'ROOT_ACCESS_KEY', value: S3_KEYS.accessKeyId },
          { name: 'ROOT_SECRET_KEY', value: S3_KEYS.secretAccessKey },
        ],
        readinessProbe: { tcpSocket: { port: S3_PORT }, periodSeconds: 1 },
        securityContext: LOCKED,
        volumeMounts: [
          // The server keeps its locks beside the buckets.
          { name: 'data', mountPath: '/data' },
          { name: 'bucket', mountPath: `/data/${S3_BUCKET}` },
          { name: 'meta', mountPath: '/meta' },
          { name: 'tls', mountPath: '/tls' },
        ],
      },
      {
        name: 'list',
        // The container uses only the Node.js of this image, and none of the member's code.
        image: RUN.memberImage,
        command: ['/nodejs/bin/node', '--eval', LIST],
        readinessProbe: { tcpSocket: { port: LIST_PORT }, periodSeconds: 1 },
        securityContext: LOCKED,
        volumeMounts: [{ name: 'bucket', mountPath: '/bucket', readOnly: true }],
      },
    ],
    volumes: [
      { name: 'data', emptyDir: {} },
      { name: 'bucket', emptyDir: {} },
      { name: 'meta', emptyDir: {} },
      { name: 'tls', secret: { secretName: S3_POD } },
    ],
  }
}
