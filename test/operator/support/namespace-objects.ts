// Reads and writes the objects of one namespace on a real API server with plain requests. Starting
// kubectl costs a hundred times as much, which matters when a test polls.

import type { ApiServer } from '../../support/api-server.ts'

const COLLECTIONS = {
  Certificate: 'apis/cert-manager.io/v1/certificates',
  ConfigMap: 'api/v1/configmaps',
  Issuer: 'apis/cert-manager.io/v1/issuers',
  PersistentVolumeClaim: 'api/v1/persistentvolumeclaims',
  Pod: 'api/v1/pods',
  PodMonitor: 'apis/monitoring.coreos.com/v1/podmonitors',
  PrometheusRule: 'apis/monitoring.coreos.com/v1/prometheusrules',
  RaftCluster: 'apis/raftbase.io/v1alpha1/raftclusters',
  Secret: 'api/v1/secrets',
  Service: 'api/v1/services',
  StatefulSet: 'apis/apps/v1/statefulsets',
} as const

export type Kind = keyof typeof COLLECTIONS

export interface Applied {
  readonly kind: string
  readonly metadata: { readonly name: string; readonly [field: string]: unknown }
  readonly [field: string]: unknown
}

export class NamespaceObjects {
  readonly #server: ApiServer
  readonly #namespace: string

  constructor(server: ApiServer, namespace: string) {
    this.#server = server
    this.#namespace = namespace
  }

  /** Returns the value at the path `fields`, or undefined if the object or a field is missing. */
  async read<Value>(kind: Kind, name: string, ...fields: string[]): Promise<Value | undefined> {
    const { status, body } = await this.#server.request('GET', this.#pathOf(kind, name))
    // A kind that is not served is answered with 404 too, but not with this reason.
    if (status === 404 && body['reason'] === 'NotFound') return undefined
    if (status !== 200) throw new Error(`${kind} ${name}: ${status} ${JSON.stringify(body)}`)
    let value: unknown = body
    for (const field of fields) value = (value as Record<string, unknown> | undefined)?.[field]
    return value as Value | undefined
  }

  async exists(kind: Kind, name: string): Promise<boolean> {
    return (await this.read(kind, name)) !== undefined
  }

  /** Acts like `kubectl apply --server-side`. */
  apply(object: Applied): Promise<void> {
    const path = `${this.#pathOf(object.kind as Kind, object.metadata.name)}?fieldManager=test`
    return this.#patch(`${path}&fieldValidation=Strict`, object, 'application/apply-patch+yaml')
  }

  /** Acts like `kubectl patch --type=merge`. `name` may end with `/status`. */
  merge(kind: Kind, name: string, patch: object): Promise<void> {
    return this.#patch(this.#pathOf(kind, name), patch, 'application/merge-patch+json')
  }

  /** Acts like `kubectl delete --wait=false`, with `--force` for a pod. */
  async delete(kind: Kind, name: string): Promise<void> {
    const query = kind === 'Pod' ? '?gracePeriodSeconds=0' : ''
    await this.#server.must('DELETE', `${this.#pathOf(kind, name)}${query}`)
  }

  async #patch(path: string, body: object, contentType: string): Promise<void> {
    await this.#server.must('PATCH', path, { body, contentType })
  }

  #pathOf(kind: Kind, name: string): string {
    const collection = COLLECTIONS[kind].replace(/\w+$/, `namespaces/${this.#namespace}/$&`)
    return `/${collection}/${name}`
  }
}
