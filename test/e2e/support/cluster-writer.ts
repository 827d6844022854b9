// Controls an application pod that writes to a cluster throughout a scenario. The pod runs
// writer-pod.mjs, which the test queries through the API server. An acknowledged write must never
// go missing.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { apply, kubectl } from './kubectl.ts'
import { RUN } from './run.ts'
import { waitFor } from './wait.ts'

export interface WriterReport {
  readonly acknowledged: number
  readonly failures: number
  readonly lastFailure: string
  /**
   * The number of responses that did not come from a member. After the first, the writer stops
   * sending.
   */
  readonly strangers: number
  readonly lastStranger: string
  readonly staleReads: readonly string[]
  /**
   * The longest time between two acknowledgements since the last {@link ClusterWriter.mark}, in
   * milliseconds.
   */
  readonly longestGapMs: number
}

interface Verification {
  readonly verified: number
  readonly missingCount: number
  readonly missing: readonly string[]
}

export class ClusterWriter {
  readonly #namespace: string
  readonly #name: string

  private constructor(namespace: string, cluster: string) {
    this.#namespace = namespace
    this.#name = `${cluster}-writer`
  }

  /**
   * Starts the pod, and resolves once its first writes are acknowledged. With TLS, it presents the
   * Secret's certificate.
   */
  static async start(
    namespace: string,
    cluster: string,
    { isSecure = false, secretName = `${cluster}-client-tls`, addsJobs = false } = {},
  ): Promise<ClusterWriter> {
    const writer = new ClusterWriter(namespace, cluster)
    const script = addsJobs ? 'job-client-pod.mjs' : 'writer-pod.mjs'
    await apply(namespace, {
      apiVersion: 'v1',
      kind: 'List',
      items: [
        {
          apiVersion: 'v1',
          kind: 'ConfigMap',
          metadata: { name: writer.#name },
          data: { 'writer.mjs': readFileSync(join(import.meta.dirname, script), 'utf8') },
        },
        isSecure
          ? pod(writer.#name, `https://${cluster}-client:8080`, secretName)
          : pod(writer.#name, `http://${cluster}-${addsJobs ? 'app:3000' : 'client:8080'}`),
      ],
    })
    await writer.acknowledges(20)
    return writer
  }

  /** Resolves once `count` more writes have been acknowledged. */
  async acknowledges(count: number, timeoutMs = 180_000): Promise<WriterReport> {
    let goal: number | undefined
    return waitFor(
      { what: `${count} more acknowledged writes`, timeoutMs, periodMs: 1000 },
      async () => {
        const report = await this.report()
        goal ??= report.acknowledged + count
        return report.acknowledged >= goal ? report : { notYet: report }
      },
    )
  }

  /** Begins a new measurement of the longest gap. */
  async mark(): Promise<void> {
    await this.#ask<WriterReport>('mark')
  }

  async report(): Promise<WriterReport> {
    return this.#ask<WriterReport>('report')
  }

  /**
   * Reads every acknowledged write, and returns their number. Throws if one is missing or a read
   * was stale.
   */
  async verify(scope = ''): Promise<number> {
    const { verified, missingCount, missing } = await this.#ask<Verification>(
      `verify${scope}`,
      240_000,
    )
    const { staleReads, strangers, lastStranger } = await this.report()
    if (strangers > 0)
      throw new Error(`${strangers} requests have left the cluster, last answer: ${lastStranger}`)
    if (missingCount > 0)
      throw new Error(
        `${missingCount} of ${verified} ACKNOWLEDGED WRITES LOST: ${missing.join(', ')}`,
      )
    if (staleReads.length > 0) throw new Error(`STALE READS: ${staleReads.join(', ')}`)
    return verified
  }

  /**
   * Waits for more writes, reads everything back, and prints the count and the longest gap. Throws
   * like {@link verify}.
   */
  async settle(
    what: string,
  ): Promise<{ readonly verified: number; readonly longestGapMs: number }> {
    await this.acknowledges(50)
    const { longestGapMs } = await this.report()
    const verified = await this.verify()
    console.info(`${what}: ${verified} writes there, ${longestGapMs} ms without an acknowledgement`)
    return { verified, longestGapMs }
  }

  async stop(): Promise<void> {
    await kubectl([
      'delete',
      'pod,configmap',
      this.#name,
      '--namespace',
      this.#namespace,
      '--grace-period=1',
      '--ignore-not-found',
    ])
  }

  async #ask<T>(question: string, timeoutMs = 60_000): Promise<T> {
    const path = `/api/v1/namespaces/${this.#namespace}/pods/${this.#name}:8000/proxy/${question}`
    return JSON.parse(await kubectl(['get', '--raw', path], { timeoutMs })) as T
  }
}

function pod(name: string, target: string, secretName?: string): object {
  const isSecure = secretName !== undefined
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: 1,
      enableServiceLinks: false,
      automountServiceAccountToken: false,
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 65532,
        fsGroup: 65532,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      // Prefer the control plane, because scenarios take worker nodes away.
      tolerations: [{ key: 'node-role.kubernetes.io/control-plane', operator: 'Exists' }],
      affinity: {
        nodeAffinity: {
          preferredDuringSchedulingIgnoredDuringExecution: [
            {
              weight: 100,
              preference: {
                matchExpressions: [
                  { key: 'node-role.kubernetes.io/control-plane', operator: 'Exists' },
                ],
              },
            },
          ],
        },
      },
      containers: [
        {
          name: 'writer',
          // The pod uses only the Node.js of this image, and none of the member's code.
          image: RUN.memberImage,
          command: ['/nodejs/bin/node', '/writer/writer.mjs'],
          env: [{ name: 'TARGET', value: target }],
          // A writer that starves would count its own delays as failures.
          resources: { requests: { cpu: '200m', memory: '64Mi' } },
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: ['ALL'] },
          },
          volumeMounts: [
            { name: 'writer', mountPath: '/writer', readOnly: true },
            ...(isSecure ? [{ name: 'tls', mountPath: '/tls', readOnly: true }] : []),
          ],
        },
      ],
      volumes: [
        { name: 'writer', configMap: { name } },
        ...(isSecure ? [{ name: 'tls', secret: { secretName, defaultMode: 0o440 } }] : []),
      ],
    },
  }
}
