// The common name of the certificate that a client has shown. It is noted when the certificate is verified, so that a later
// handshake on the same connection cannot change it.

const COMMON_NAME = Symbol('common name')

interface Named {
  [COMMON_NAME]?: string | undefined
}

/** For a certificate that was verified. Of several common names the last counts, as in etcd. */
export function noteCommonName(socket: object, names: string | readonly string[] = []): void {
  const name = typeof names === 'string' ? names : names.at(-1)
  ;(socket as Named)[COMMON_NAME] = name === '' ? undefined : name
}

/** Undefined without TLS, without a verified certificate, or if that has no common name. */
export function verifiedCommonName(socket: object): string | undefined {
  return (socket as Named)[COMMON_NAME]
}
