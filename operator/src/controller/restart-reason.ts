// Classifies why a list or watch had to be restarted, as a metric label and as a message.

import { isKubeError, serverMessageOf } from '../kube/errors.ts'

export type RestartReason = 'ended' | 'relist' | 'expired' | 'silent' | 'broken' | 'refused'

/**
 * Describes what a cache is waiting for. `failure` is its last list error, or undefined while the
 * first list is running.
 */
export function whyNotListed(failure: unknown): string {
  if (failure === undefined) return 'is being listed'
  if (!isKubeError(failure)) return failure instanceof Error ? failure.message : 'unknown'
  // For a list, only the kind can be missing.
  if (failure.code === 'notFound') {
    return 'the API server does not know this kind: install its CustomResourceDefinition'
  }
  return `${failure.code}, ${serverMessageOf(failure)}`
}

export function reasonOf(error: unknown): RestartReason {
  if (!isKubeError(error)) return 'broken'
  switch (error.code) {
    case 'expired':
      return 'expired'
    case 'timeout':
      return 'silent'
    case 'forbidden':
    case 'unauthorized':
    case 'notFound':
    case 'invalid':
    case 'throttled':
      return 'refused'
    default:
      return 'broken'
  }
}
