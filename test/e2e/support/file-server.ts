// A pod that serves one file of a volume over HTTP for a restore from a URL, both intact and with
// one byte changed.

import { apply, kubectl } from './kubectl.ts'
import { RUN } from './run.ts'

const NAME = 'files'
const PORT = 8000

const SCRIPT = `
http.createServer(({ url }, answer) => {
  const bytes = fs.readFileSync(process.env.FILE)
  if (url === '/damaged.snap') bytes[bytes.length >> 1] ^= 1
  answer.end(bytes)
}).listen(${PORT})
process.on('SIGTERM', () => process.exit(0))`

/**
 * Resolves with the pod's own address once it serves, because a Service would route to it only some
 * seconds later.
 */
export async function serveFile(
  namespace: string,
  volumeSource: object,
  path: string,
): Promise<string> {
  await apply(namespace, {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: NAME },
    spec: {
      automountServiceAccountToken: false,
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 65532,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      containers: [
        {
          name: NAME,
          // The pod uses only the Node.js of this image, and none of the member's code.
          image: RUN.memberImage,
          command: ['/nodejs/bin/node', '--eval', SCRIPT],
          env: [{ name: 'FILE', value: `/files/${path}` }],
          readinessProbe: { tcpSocket: { port: PORT }, periodSeconds: 1 },
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
          volumeMounts: [{ name: NAME, mountPath: '/files', readOnly: true }],
        },
      ],
      volumes: [{ name: NAME, ...volumeSource }],
    },
  })
  const pod = ['pod', NAME, '--namespace', namespace]
  await kubectl(['wait', ...pod, '--for=condition=Ready', '--timeout=90s'], { timeoutMs: 100_000 })
  return `http://${await kubectl(['get', ...pod, '--output=jsonpath={.status.podIP}'])}:${PORT}`
}

export async function stopServingFile(namespace: string): Promise<void> {
  await kubectl(['delete', 'pod', NAME, '-n', namespace, '--ignore-not-found', '--wait=false'])
}
