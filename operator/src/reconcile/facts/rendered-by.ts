// Finds the renderer revision of the existing pods, from whichever source still records it.

import type { KubeObject } from '../../api/kube-object.ts'
import { RENDERER_ANNOTATION } from '../../api/labels.ts'
import type { Observed } from '../observed.ts'

/**
 * Returns the renderer revision of the existing pods, or undefined if nothing exists yet. The
 * sources, in order, are the StatefulSet, the status, and the pod with the oldest revision.
 */
export function storedRenderer(
  statefulSet: KubeObject | undefined,
  { cluster, pods }: Pick<Observed, 'cluster' | 'pods'>,
): number | undefined {
  if (statefulSet !== undefined) {
    const spec = statefulSet['spec'] as
      | { readonly template?: { readonly metadata?: KubeObject['metadata'] } }
      | undefined
    const { annotations } = statefulSet.metadata
    const inside = spec?.template?.metadata?.annotations
    return revisionIn(annotations) ?? revisionIn(inside) ?? 1
  }
  const { rendererRevision } = cluster.status
  if (rendererRevision !== undefined) return rendererRevision
  if (pods.length === 0) return undefined
  return Math.min(...pods.map(({ renderer = 1 }) => renderer))
}

function revisionIn(annotations: Readonly<Record<string, string>> | undefined): number | undefined {
  return wholeNumber(annotations?.[RENDERER_ANNOTATION])
}

/** Parses an annotation as a positive integer. Returns undefined for any other text. */
export function wholeNumber(text: string | undefined): number | undefined {
  return text !== undefined && /^[1-9][0-9]{0,5}$/.test(text) ? Number(text) : undefined
}
