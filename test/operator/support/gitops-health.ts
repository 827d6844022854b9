// Evaluates the health checks of examples/ without Argo CD and Flux. A Lua interpreter runs the
// script. The API server has the CEL library that Flux uses, so an admission policy runs the
// expressions, and its refusal of a marked request carries the result.

import { readFileSync } from 'node:fs'
import { LuaFactory } from 'wasmoon'
import { parse } from 'yaml'

function example(name: string): unknown {
  return parse(readFileSync(new URL(`../../../examples/${name}`, import.meta.url), 'utf8'))
}

export async function argoHealthOf(object: unknown): Promise<string> {
  const { data } = example('argocd-health.yaml') as { data: Record<string, string> }
  const script = data['resource.customizations.health.raftbase.io_RaftCluster']
  const lua = await new LuaFactory().createEngine({ enableProxy: false })
  try {
    lua.global.set('obj', object)
    // Argo CD hides most of the standard library from a script.
    const sandboxed = `local _ENV = { obj = obj, ipairs = ipairs }\n${script}`
    return (lua.doStringSync(sandboxed) as { status: string }).status
  } finally {
    lua.global.close()
  }
}

/** A RaftCluster that is patched with this is refused with "Flux says VERDICT". */
export const ASK_FLUX = { metadata: { labels: { ask: 'flux' } } } as const

export function fluxPolicy(name: string): object {
  const { spec } = example('flux-health.yaml') as {
    spec: { healthCheckExprs: [Record<string, string>] }
  }
  const { inProgress, failed, current } = spec.healthCheckExprs[0]
  const verdict = `(${inProgress}) ? 'InProgress' : (${failed}) ? 'Failed' : (${current}) ? 'Current' : 'InProgress'`
  const bound = `[object.status].map(status, [object.metadata].map(metadata, ${verdict}))[0][0]`
  const head = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name } }
  const rule = { apiGroups: ['raftbase.io'], apiVersions: ['*'], resources: ['raftclusters'] }
  const policy = {
    matchConstraints: {
      resourceRules: [{ ...rule, operations: ['UPDATE'] }],
      objectSelector: { matchLabels: ASK_FLUX.metadata.labels },
    },
    validations: [{ expression: 'false', messageExpression: `'Flux says ' + ${bound}` }],
  }
  const binding = { policyName: name, validationActions: ['Deny'] }
  const items = [
    { ...head, kind: 'ValidatingAdmissionPolicy', spec: policy },
    { ...head, kind: 'ValidatingAdmissionPolicyBinding', spec: binding },
  ]
  return { apiVersion: 'v1', kind: 'List', items }
}

/** Each row has a scene of testdata/, and what Argo CD and Flux must say of its status. */
export const EXPECTED_HEALTH = [
  ['healthy', 'Healthy', 'Current'],
  ['storage-nearly-full', 'Healthy', 'Current'],
  ['bootstrap-3-pods-starting', 'Progressing', 'InProgress'],
  ['spec-changed', 'Progressing', 'InProgress'],
  ['rollout-3-wait-ready', 'Progressing', 'InProgress'],
  ['rollout-5-paused', 'Degraded', 'Failed'],
  ['rollout-6-rolled-back', 'Degraded', 'Failed'],
  ['restore-2-too-new', 'Degraded', 'Failed'],
  ['quorum-lost', 'Degraded', 'InProgress'],
  ['hibernate-2-asleep', 'Suspended', 'Current'],
] as const
