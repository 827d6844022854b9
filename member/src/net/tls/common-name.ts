// Holds the common name of a client's certificate. It is recorded when the certificate is verified,
// so that a later handshake on the same connection cannot change it.

const COMMON_NAME = Symbol('common name')

interface Named {
  [COMMON_NAME]?: string | undefined
}

/** Records a verified certificate's common name. Among several, the last counts, as in etcd. */
export function noteCommonName(socket: object, names: string | readonly string[] = []): void {
  const name = typeof names === 'string' ? names : names.at(-1)
  ;(socket as Named)[COMMON_NAME] = name === '' ? undefined : name
}

/** Returns undefined without TLS, without a verified certificate, or without a common name. */
export function verifiedCommonName(socket: object): string | undefined {
  return (socket as Named)[COMMON_NAME]
}
