// Translates OpenSSL's and the system's codes for handshakes that fail before a certificate is
// verified.

/** This is the only failure that an http:// address fixes. */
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

/** `code` is the error's code: `ERR_SSL_…` or a system code. */
export function whyNoHandshake(code: string): string {
  // Where OpenSSL gives no code, `code` is its message, such as "wrong version number".
  const normal = code.toUpperCase().replaceAll(' ', '_')
  return REASONS.find(([pattern]) => pattern.test(normal))?.[1] ?? 'the handshake has failed'
}

/** Explains a dial that failed in the TLS handshake, or returns undefined for other failures. */
export function dialProblem(error: unknown): string | undefined {
  const { code, message } = (error ?? {}) as { readonly code?: unknown; readonly message?: string }
  if (typeof code !== 'string') return undefined
  if (code.startsWith('ERR_SSL_')) return whyNoHandshake(code)
  // error:0A00010B:SSL routines:tls_validate_record_header:wrong version number:…
  return code === 'EPROTO' && message !== undefined ? whyNoHandshake(message) : undefined
}

/**
 * Returns the raw HTTP response for a user who typed http:// on a TLS port, and would otherwise see
 * only a closed connection.
 */
export function plainHttpResponse(): string {
  const code = 'INVALID_ARGUMENT'
  const detail = 'this port speaks TLS: the URL has to begin with https://'
  const head = { type: `urn:raftbase:error:${code}`, title: 'Invalid argument', status: 400 }
  const body = `${JSON.stringify({ ...head, detail, code, outcome: 'notApplied' })}\n`
  return (
    `HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json\r\n` +
    `Content-Length: ${body.length}\r\n\r\n${body}`
  )
}
