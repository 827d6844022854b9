// Simulates a user who provides the certificates that a spec names, and cert-manager. It serves
// clusters on a real API server whose certificates the operator does not issue.

import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import type { ResourceType } from '../../../operator/src/api/kube-object.ts'
import {
  CERTIFICATES,
  CLUSTER_ISSUERS,
  ISSUERS,
  SECRETS,
} from '../../../operator/src/api/resource-types.ts'
import type { KubeClient } from '../../../operator/src/kube/client.ts'
import type { ApiServer } from '../../support/api-server.ts'
import { createCompanyCa, tlsSecretData } from './provided-certificates.ts'

const READY = { status: { conditions: [{ type: 'Ready', status: 'True' }] } }

interface TlsPart {
  readonly secretRef?: { readonly name: string }
  readonly issuerRef?: { readonly name: string; readonly kind?: string }
}

export class CertificateIssuer {
  readonly #client: KubeClient
  readonly #server: ApiServer
  readonly #namespace: string
  readonly #ca: CertificatePair = createCompanyCa()
  #isAsked = false

  constructor(options: {
    readonly client: KubeClient
    readonly server: ApiServer
    readonly namespace: string
  }) {
    this.#client = options.client
    this.#server = options.server
    this.#namespace = options.namespace
  }

  /** Makes the Secrets and issuers that the spec names. */
  async prepare(spec: Readonly<Record<string, unknown>>): Promise<void> {
    const tls = (spec['tls'] ?? {}) as Record<string, TlsPart | null>
    const parts = Object.values(tls).filter((part) => part !== null)
    for (const name of new Set(parts.flatMap(({ secretRef }) => secretRef?.name ?? []))) {
      await this.#secret(name)
    }
    const issuer = parts.flatMap(({ issuerRef }) => issuerRef ?? [])[0]
    if (issuer === undefined) return
    this.#isAsked = true
    const isOfAll = issuer.kind === 'ClusterIssuer'
    await this.#ready(isOfAll ? CLUSTER_ISSUERS : ISSUERS, issuer.name)
  }

  /** Issues the existing Certificates as cert-manager would. */
  async issue(): Promise<void> {
    if (!this.#isAsked) return
    const { items } = await this.#client.list(CERTIFICATES, { namespace: this.#namespace })
    for (const { metadata, ...certificate } of items) {
      if (certificate['status'] !== undefined) continue
      const { secretName } = certificate['spec'] as { secretName: string }
      await this.#secret(secretName)
      await this.#ready(CERTIFICATES, metadata.name)
    }
  }

  async #secret(name: string): Promise<void> {
    const key = { namespace: this.#namespace, name }
    if ((await this.#client.get(SECRETS, key)) !== undefined) return
    const data = tlsSecretData(this.#ca, [this.#ca])
    const labels = { 'app.kubernetes.io/managed-by': 'cert-manager' }
    const metadata = { name, namespace: this.#namespace, labels }
    await this.#client.create(SECRETS, {
      apiVersion: 'v1',
      kind: 'Secret',
      type: 'kubernetes.io/tls',
      metadata,
      data,
    })
  }

  async #ready(type: ResourceType, name: string): Promise<void> {
    const { group, version, kind, resource, namespaced } = type
    const where = namespaced ? `namespaces/${this.#namespace}/` : ''
    const path = `/apis/${group}/${version}/${where}${resource}`
    const body = { apiVersion: `${group}/${version}`, kind, metadata: { name } }
    await this.#server.request('POST', path, { body })
    const contentType = 'application/merge-patch+json'
    const answer = await this.#server.request('PATCH', `${path}/${name}/status`, {
      body: READY,
      contentType,
    })
    if (answer.status !== 200) throw new Error(`${path}/${name}: ${String(answer.body['message'])}`)
  }
}
