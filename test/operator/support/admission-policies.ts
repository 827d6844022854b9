// Typical company admission policies on a real API server. They change or refuse writes in the
// namespaces whose label `policy` has their name. A webhook on loopback makes the changes, because
// every Kubernetes version supports webhooks.

import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { NAMESPACES } from '../../../operator/src/api/resource-types.ts'
import type { KubeClient } from '../../../operator/src/kube/client.ts'
import type { ApiResponse, ApiServer } from '../../support/api-server.ts'
import { testCa, leaf } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'

type Json = Readonly<Record<string, unknown>>

/** A field that a policy overwrites. */
export interface Mutation {
  readonly group: string
  readonly resource: string
  /** The field's path, as in a JSON patch. */
  readonly path: string
  readonly value: unknown
}

interface Container {
  readonly image?: string
  readonly resources?: Json
}

const API_VERSION = 'admissionregistration.k8s.io/v1'

const IMAGE = 'tried/member:9.9.9'
const LABELS = { app: 'x' }
/** A probe that is written in a dry run to see what the policies do to it. */
const STATEFUL_SET = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'x' },
  spec: {
    serviceName: 'x',
    selector: { matchLabels: LABELS },
    template: {
      metadata: { labels: LABELS },
      spec: { containers: [{ name: 'member', image: IMAGE }] },
    },
  },
}

function containersOf(statefulSet: unknown): readonly [Container] {
  const { spec } = statefulSet as {
    readonly spec: { readonly template: { readonly spec: { readonly containers: [Container] } } }
  }
  return spec.template.spec.containers
}

function ruleFor({ group, resource }: Pick<Mutation, 'group' | 'resource'>): Json {
  const operations = ['CREATE', 'UPDATE']
  return { apiGroups: [group], apiVersions: ['*'], operations, resources: [resource] }
}

/** The response to an AdmissionReview that allows the request with one JSON patch operation. */
function patched(review: unknown, operation: Json): Json {
  const { request, ...kind } = review as { readonly request: { readonly uid: string } }
  const patch = btoa(JSON.stringify([operation]))
  return { ...kind, response: { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch } }
}

export class AdmissionPolicies {
  readonly #server: ApiServer
  readonly #client: KubeClient
  readonly #webhooks: Server[] = []

  constructor(options: { readonly server: ApiServer; readonly client: KubeClient }) {
    this.#server = options.server
    this.#client = options.client
  }

  /**
   * Installs the mutations for the namespaces of the policy `name`. The last one must change
   * StatefulSets.
   */
  async change(name: string, mutations: readonly Mutation[]): Promise<void> {
    const ca = testCa()
    const { certificate, key } = leaf(ca, { usages: ['server'] })
    const webhook = createServer({ cert: certificate, key }, (request, response) => {
      const { path, value } = mutations[Number.parseInt(request.url!.slice(1))]!
      response.setHeader('content-type', 'application/json')
      json(request).then(
        (review) => response.end(JSON.stringify(patched(review, { op: 'add', path, value }))),
        (error: Error) => response.destroy(error),
      )
    })
    // Node.js closes idle connections after five seconds. If the API server reuses one at that moment,
    // it refuses the write, and the operator reports Degraded until its backoff ends.
    webhook.keepAliveTimeout = 0
    this.#webhooks.push(webhook)
    await once(webhook.listen(0, '127.0.0.1'), 'listening')
    const origin = `https://127.0.0.1:${(webhook.address() as AddressInfo).port}`
    await this.#create('mutatingwebhookconfigurations', {
      kind: 'MutatingWebhookConfiguration',
      metadata: { name },
      webhooks: mutations.map((mutation, index) => ({
        name: `${name}-${index}.example.org`,
        clientConfig: { url: `${origin}/${index}`, caBundle: btoa(ca.certificate) },
        rules: [ruleFor(mutation)],
        namespaceSelector: { matchLabels: { policy: name } },
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        timeoutSeconds: 30,
      })),
    })
    await this.#inForce(name, ({ body }) => {
      const [{ image, resources = {} }] = containersOf(body)
      return image !== IMAGE || Object.keys(resources).length > 0
    })
  }

  /** Refuses the StatefulSets for which `expression` is false. */
  async refuse(
    name: string,
    validation: { readonly expression: string; readonly message: string },
  ): Promise<void> {
    const resourceRules = [ruleFor({ group: 'apps', resource: 'statefulsets' })]
    await this.#create('validatingadmissionpolicies', {
      kind: 'ValidatingAdmissionPolicy',
      metadata: { name },
      spec: { matchConstraints: { resourceRules }, validations: [validation] },
    })
    await this.#create('validatingadmissionpolicybindings', {
      kind: 'ValidatingAdmissionPolicyBinding',
      metadata: { name },
      spec: {
        policyName: name,
        matchResources: { namespaceSelector: { matchLabels: { policy: name } } },
        validationActions: ['Deny'],
      },
    })
    await this.#inForce(name, ({ status }) => status === 422)
  }

  close(): void {
    for (const webhook of this.#webhooks) webhook.close().closeAllConnections()
  }

  async #create(resource: string, object: Json): Promise<void> {
    const path = `/apis/${API_VERSION}/${resource}?fieldValidation=Strict`
    await this.#server.must('POST', path, { body: { apiVersion: API_VERSION, ...object } })
  }

  /** Waits for the policy, which takes effect a moment after its creation. */
  async #inForce(name: string, isSeen: (answer: ApiResponse) => boolean): Promise<void> {
    const namespace = `tried-${name}`
    const metadata = { name: namespace, labels: { policy: name } }
    await this.#client.create(NAMESPACES, { apiVersion: 'v1', kind: 'Namespace', metadata })
    const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets?dryRun=All`
    const isInForce = async (): Promise<true | undefined> => {
      const answer = await this.#server.request('POST', path, { body: STATEFUL_SET })
      return isSeen(answer) ? true : undefined
    }
    await eventually(`the policy ${name} is in force`, isInForce)
  }
}
