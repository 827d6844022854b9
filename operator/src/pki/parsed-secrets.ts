// Caches the parsed contents of one cluster's Secrets for as long as their versions are unchanged.
// Parsing certificates and keys costs more than the rest of a reconcile, and most reads find a
// Secret unchanged.

import type { X509Certificate } from 'node:crypto'
import type { CaFacts, LeafFacts } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { connectWith, readCa, readLeaf, trustedBy } from './secrets.ts'

export class ParsedSecrets {
  readonly #ca = new LastResult<CaFacts | undefined>()
  readonly #signers = new LastResult<readonly X509Certificate[]>()
  readonly #credentials = new LastResult<ReturnType<typeof connectWith>>()
  /** Keyed by Secret name. A cluster has at most four. */
  readonly #leaves = new Map<string, LastResult<LeafFacts>>()

  ca(secret: KubeObject): CaFacts | undefined {
    return this.#ca.of([secret], () => readCa(secret))
  }

  /** `caSecret` is the Secret of the CA that may have signed the certificate. */
  leaf(secret: KubeObject, caSecret: KubeObject | undefined): LeafFacts {
    const last = this.#leaves.get(secret.metadata.name) ?? new LastResult<LeafFacts>()
    this.#leaves.set(secret.metadata.name, last)
    if (caSecret === undefined) return last.of([secret], () => readLeaf(secret, []))
    const signers = this.#signers.of([caSecret], () => trustedBy(caSecret))
    return last.of([secret, caSecret], () => readLeaf(secret, signers))
  }

  credentials(secret: KubeObject): ReturnType<typeof connectWith> {
    return this.#credentials.of([secret], () => connectWith(secret))
  }
}

class LastResult<Result> {
  #last: { readonly versions: string; readonly result: Result } | undefined

  /** `read` must depend only on `secrets`. A Secret without a version is parsed every time. */
  of(secrets: readonly KubeObject[], read: () => Result): Result {
    if (secrets.some(({ metadata }) => metadata.resourceVersion === undefined)) return read()
    const versions = secrets
      .map(({ metadata }) => `${metadata.uid} ${metadata.resourceVersion}`)
      .join()
    if (this.#last?.versions !== versions) this.#last = { versions, result: read() }
    return this.#last.result
  }
}
