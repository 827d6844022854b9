// Admission policies as companies have them, on a real API server: they change or refuse what is written in the namespaces with
// the label `policy` of their name.

import { NAMESPACES } from '../../../operator/src/api/resource-types.ts'
import type { KubeClient } from '../../../operator/src/kube/client.ts'
import { type ApiAnswer, type ApiServer, apiServerMinorVersion } from '../../support/api-server.ts'
import { eventually } from '../../support/eventually.ts'

type Json = Readonly<Record<string, unknown>>

/** A field that is written otherwise. */
export interface Mutation {
  readonly group: string
  readonly resource: string
  /** As in a JSON patch. */
  readonly path: string
  /** In CEL. */
  readonly value: string
}

interface Container {
  readonly image?: string
  readonly resources?: Json
}

/** Policies that change objects are part of Kubernetes since 1.36. Before that they have to be asked for. */
export async function policyFlags(): Promise<readonly string[]> {
  if ((await apiServerMinorVersion()) >= 36) return []
  return ['--feature-gates=AllBeta=true', '--runtime-config=api/beta=true']
}

const GROUP = 'admissionregistration.k8s.io'

const IMAGE = 'tried/member:9.9.9'
const LABELS = { app: 'x' }
/** Written without being stored, to see what becomes of it. */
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

export class AdmissionPolicies {
  readonly #server: ApiServer
  readonly #client: KubeClient

  constructor(options: { readonly server: ApiServer; readonly client: KubeClient }) {
    this.#server = options.server
    this.#client = options.client
  }

  /** Each of them for the namespaces of `name`; the last one changes StatefulSets. */
  async change(name: string, mutations: readonly Mutation[]): Promise<void> {
    for (const [index, { group, resource, path, value }] of mutations.entries()) {
      const expression = `[JSONPatch{op: "add", path: "${path}", value: ${value}}]`
      await this.#make('MutatingAdmissionPolicy', `${name}-${index}`, {
        label: name,
        on: { group, resource },
        spec: {
          reinvocationPolicy: 'Never',
          mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }],
        },
      })
    }
    await this.#inForce(name, ({ body }) => {
      const [{ image, resources = {} }] = containersOf(body)
      return image !== IMAGE || Object.keys(resources).length > 0
    })
  }

  /** StatefulSets for which `expression` is false. */
  async refuse(
    name: string,
    validation: { readonly expression: string; readonly message: string },
  ): Promise<void> {
    await this.#make('ValidatingAdmissionPolicy', name, {
      label: name,
      on: { group: 'apps', resource: 'statefulsets' },
      spec: { validations: [validation] },
    })
    await this.#inForce(name, ({ status }) => status === 422)
  }

  async #make(
    kind: 'MutatingAdmissionPolicy' | 'ValidatingAdmissionPolicy',
    name: string,
    policy: {
      readonly label: string
      readonly on: Pick<Mutation, 'group' | 'resource'>
      readonly spec: Json
    },
  ): Promise<void> {
    const { label, on, spec } = policy
    const rule = {
      apiGroups: [on.group],
      apiVersions: ['*'],
      operations: ['CREATE', 'UPDATE'],
      resources: [on.resource],
    }
    const binding = {
      policyName: name,
      matchResources: { namespaceSelector: { matchLabels: { policy: label } } },
      ...(kind === 'ValidatingAdmissionPolicy' ? { validationActions: ['Deny'] } : {}),
    }
    const matchConstraints = { resourceRules: [rule] }
    const apiVersion = `${GROUP}/${await this.#versionOf(kind)}`
    for (const object of [
      { kind, metadata: { name }, spec: { failurePolicy: 'Fail', matchConstraints, ...spec } },
      { kind: `${kind}Binding`, metadata: { name }, spec: binding },
    ]) {
      const resource = `${object.kind.toLowerCase().replace(/y$/, 'ie')}s`
      const path = `/apis/${apiVersion}/${resource}?fieldValidation=Strict`
      const made = await this.#server.request('POST', path, { body: { apiVersion, ...object } })
      if (made.status !== 201) throw new Error(`${path}: ${JSON.stringify(made.body)}`)
    }
  }

  async #versionOf(kind: string): Promise<string> {
    const { body } = await this.#server.request('GET', `/apis/${GROUP}/v1`)
    const { resources } = body as { readonly resources: readonly { readonly kind: string }[] }
    return resources.some((resource) => resource.kind === kind) ? 'v1' : 'v1beta1'
  }

  /** They come into force a moment after they were made. */
  async #inForce(name: string, isSeen: (answer: ApiAnswer) => boolean): Promise<void> {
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
