// Reads the version and release for which the StatefulSet's template was written.

import type { Release } from '../../api/crd-types.gen.ts'
import { fingerprint } from '../../api/canonical.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { APPLICATION_ANNOTATION, VERSION_ANNOTATION } from '../../api/labels.ts'
import { MEMBER_CONTAINER } from '../../resources/pod-template.ts'

/** Returns the release that the StatefulSet's template was written for. */
export function releaseIn(statefulSet: KubeObject | undefined): Release | undefined {
  const version = versionIn(statefulSet)
  if (version === undefined) return undefined
  const annotation = statefulSet?.metadata.annotations?.[APPLICATION_ANNOTATION]
  if (annotation === undefined) return { version }
  const [mark, ...words] = annotation.split(' ')
  const text = words.join(' ')
  return mark === fingerprint(text) ? { version, application: JSON.parse(text) } : undefined
}

/**
 * Returns the template's version from its annotation or, if an older operator wrote it, from the
 * tag of the member image.
 */
export function versionIn(statefulSet: KubeObject | undefined): string | undefined {
  const written = statefulSet?.metadata.annotations?.[VERSION_ANNOTATION]
  if (written !== undefined) return written
  const spec = statefulSet?.['spec'] as
    | {
        readonly template?: {
          readonly spec?: {
            readonly containers?: readonly { readonly name?: string; readonly image?: string }[]
          }
        }
      }
    | undefined
  const containers = spec?.template?.spec?.containers ?? []
  const image = containers.find(({ name }) => name === MEMBER_CONTAINER)?.image
  // An admission policy may have appended a digest, or replaced the tag with one.
  return /^[^@]*:([^:/@]+)(?:@|$)/.exec(image ?? '')?.[1]
}
