// PURE: why two sides did not even come to speak of certificates, in words instead of the codes of OpenSSL and the system.

/** The only one that an address with http:// cures. */
export const SPEAKS_NO_TLS = 'it does not speak TLS'

const REASONS: readonly (readonly [RegExp, string])[] = [
  [/HTTP_REQUEST/, 'it spoke HTTP without TLS: its URL has to begin with https://'],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH|RECORD|UNEXPECTED_MESSAGE/, SPEAKS_NO_TLS],
  [
    /APPLICATION_PROTOCOL/,
    'one side speaks only HTTP/2, as clients of etcd do, and the other one does not: use the client URL (-client-url, port 2379 by default)',
  ],
  [
    /UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION|VERSION_TOO/,
    'the two sides have no TLS version in common',
  ],
  [/CIPHER|HANDSHAKE_FAILURE|SIGNATURE_ALG/, 'the two sides have no cipher suite in common'],
  [
    /UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE/,
    'it does not trust the certificate presented to it: add the issuing CA to its trusted CAs',
  ],
  [
    /CERTIFICATE_EXPIRED/,
    'it reports that the certificate presented to it has expired: check the certificate and both clocks',
  ],
  [/CERTIFICATE_REQUIRED/, 'it requires a client certificate, and none was presented'],
  [/ECONNRESET|EPIPE/, 'it closed the connection before the end of the handshake'],
]

/** `code` is that of the error: `ERR_SSL_…`, or the system's. */
export function whyNoHandshake(code: string): string {
  // OpenSSL's own words stand where it gives no code: "wrong version number".
  const normal = code.toUpperCase().replaceAll(' ', '_')
  return REASONS.find(([pattern]) => pattern.test(normal))?.[1] ?? 'the handshake has failed'
}

/** What a dial has failed for before there was a certificate; undefined when it was not TLS that failed. */
export function troubleOfDial(error: unknown): string | undefined {
  const { code, message } = (error ?? {}) as { readonly code?: unknown; readonly message?: string }
  if (typeof code !== 'string') return undefined
  if (code.startsWith('ERR_SSL_')) return whyNoHandshake(code)
  // error:0A00010B:SSL routines:tls_validate_record_header:wrong version number:…
  return code === 'EPROTO' && message !== undefined ? whyNoHandshake(message) : undefined
}

/** The whole answer to somebody who typed http://, and would see nothing but a closed connection. */
export function answerWithoutTls(): string {
  const code = 'INVALID_ARGUMENT'
  const detail = 'this port speaks TLS: the URL has to begin with https://'
  const head = { type: `urn:raftbase:error:${code}`, title: 'Invalid argument', status: 400 }
  const body = `${JSON.stringify({ ...head, detail, code, outcome: 'notApplied' })}\n`
  return (
    `HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json\r\n` +
    `Content-Length: ${body.length}\r\n\r\n${body}`
  )
}
