// The TLS settings of a member as its user sees them, under etcd's names. They are part of the
// table in settings.ts, and tls-config.ts gives the values their types.

import { count, type SettingRow, toggle } from './setting-row.ts'

export const TLS_VERSIONS = ['TLS1.2', 'TLS1.3'] as const
export const SELF_SIGNED_YEARS_MAX = 100

/**
 * The cipher suites of TLS 1.2, by the names that Go and therefore etcd use. Those of TLS 1.3
 * cannot be chosen.
 */
export const CIPHER_SUITES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
    TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: 'ECDHE-ECDSA-CHACHA20-POLY1305',
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
    TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
    TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: 'ECDHE-RSA-CHACHA20-POLY1305',
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
  }),
)

const PEM_CERTIFICATE = 'a PEM file with a certificate, followed by any intermediate certificates'
const PEM_KEY = 'a PEM file with the private key of the certificate'
const PEM_CA_CERTIFICATES = 'a PEM file with one certificate or several'
const REVOCATIONS = 'a file with revocation lists, PEM or DER'
const COMMON_NAMES = 'common names, several separated by commas'
const HOST_NAMES = 'host names or IP addresses, several separated by commas'

export const TLS_SETTINGS = [
  {
    name: 'cert-file',
    aliases: [],
    help: 'server certificate for https client URLs and the REST API',
    fallback: 'none',
    accepted: PEM_CERTIFICATE,
    embedded: 'text',
  },
  {
    name: 'key-file',
    aliases: [],
    help: 'private key of -cert-file',
    fallback: 'none',
    accepted: PEM_KEY,
    embedded: 'text',
  },
  {
    name: 'trusted-ca-file',
    aliases: [],
    help: 'CA certificates for verifying clients; if set, every client must present a certificate',
    fallback: 'none',
    accepted: PEM_CA_CERTIFICATES,
    embedded: 'text',
  },
  {
    name: 'client-cert-auth',
    aliases: [],
    help: 'require client certificates; needs -trusted-ca-file, which already implies it',
    ...toggle(false),
  },
  {
    name: 'client-cert-allowed-cn',
    aliases: [],
    help: 'accept only clients whose certificate has one of these common names',
    fallback: 'any',
    accepted: COMMON_NAMES,
    embedded: 'texts',
    extendsEtcd: true,
  },
  {
    name: 'client-cert-allowed-hostname',
    aliases: [],
    help: 'accept only clients whose certificate is valid for one of these hosts',
    fallback: 'any',
    accepted: HOST_NAMES,
    embedded: 'texts',
  },
  {
    name: 'client-crl-file',
    aliases: [],
    help: 'certificate revocation list (CRL) for clients',
    fallback: 'none',
    accepted: REVOCATIONS,
    embedded: 'text',
  },
  {
    name: 'auto-tls',
    aliases: [],
    help: 'serve clients and the REST API with a self-signed certificate, created in -data-dir; clients are not verified',
    ...toggle(false),
  },
  {
    name: 'peer-cert-file',
    aliases: [],
    help: 'certificate presented to other members, on incoming and outgoing https connections',
    fallback: 'none',
    accepted: PEM_CERTIFICATE,
    embedded: 'text',
  },
  {
    name: 'peer-key-file',
    aliases: [],
    help: 'private key of -peer-cert-file',
    fallback: 'none',
    accepted: PEM_KEY,
    embedded: 'text',
  },
  {
    name: 'peer-client-cert-file',
    aliases: [],
    help: 'separate certificate to present on outgoing connections to other members',
    fallback: '-peer-cert-file',
    accepted: PEM_CERTIFICATE,
    embedded: 'text',
  },
  {
    name: 'peer-client-key-file',
    aliases: [],
    help: 'private key of -peer-client-cert-file',
    fallback: '-peer-key-file',
    accepted: PEM_KEY,
    embedded: 'text',
  },
  {
    name: 'peer-trusted-ca-file',
    aliases: [],
    help: 'CA certificates for verifying other members; required with -peer-cert-file',
    fallback: 'none',
    accepted: PEM_CA_CERTIFICATES,
    embedded: 'text',
  },
  {
    name: 'peer-client-cert-auth',
    aliases: [],
    help: 'require a certificate from each connecting member; -peer-trusted-ca-file already implies it',
    ...toggle(false),
  },
  {
    name: 'peer-cert-allowed-cn',
    aliases: [],
    help: 'accept only members whose certificate has one of these common names',
    fallback: 'any',
    accepted: COMMON_NAMES,
    embedded: 'texts',
  },
  {
    name: 'peer-cert-allowed-hostname',
    aliases: [],
    help: 'accept only members whose certificate is valid for one of these hosts',
    fallback: 'any',
    accepted: HOST_NAMES,
    embedded: 'texts',
  },
  {
    name: 'peer-crl-file',
    aliases: [],
    help: 'certificate revocation list (CRL) for members',
    fallback: 'none',
    accepted: REVOCATIONS,
    embedded: 'text',
  },
  {
    name: 'peer-skip-client-san-verification',
    aliases: ['experimental-peer-skip-client-san-verification'],
    help: 'accept a connecting member even if its certificate is not valid for the host of its peer URL',
    ...toggle(false),
  },
  {
    name: 'peer-auto-tls',
    aliases: [],
    help: 'encrypt peer traffic with self-signed certificates, created in -data-dir; peers are not verified',
    ...toggle(false),
  },
  {
    name: 'self-signed-cert-validity',
    aliases: [],
    help: 'validity in years of the certificates that -auto-tls and -peer-auto-tls create',
    ...count(1, { min: 1, max: SELF_SIGNED_YEARS_MAX }),
    accepted: `1 to ${SELF_SIGNED_YEARS_MAX} (years)`,
  },
  {
    name: 'tls-min-version',
    aliases: [],
    help: 'minimum TLS version',
    fallback: 'TLS1.2',
    accepted: TLS_VERSIONS.join(' or '),
    embedded: TLS_VERSIONS,
  },
  {
    name: 'tls-max-version',
    aliases: [],
    help: 'maximum TLS version',
    fallback: 'the newest supported',
    accepted: TLS_VERSIONS.join(' or '),
    embedded: TLS_VERSIONS,
  },
  {
    name: 'cipher-suites',
    aliases: [],
    help: 'cipher suites of TLS 1.2',
    fallback: 'the defaults of Node.js',
    accepted: `${[...CIPHER_SUITES.keys()].filter((name) => !name.endsWith('1305')).join(', ')}; several separated by commas`,
    embedded: 'texts',
  },
] as const satisfies readonly SettingRow[]

export type TlsSettingName = (typeof TLS_SETTINGS)[number]['name']
