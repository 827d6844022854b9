// The rows about `spec.auth` for the tables in crd.process.test.ts. Data only.

type Json = Readonly<Record<string, unknown>>

const TLS = { client: { source: 'SelfManaged' } }
const ON = { enabled: true, rootCredentialsSecretRef: { name: 'demo.root-1' } }
const WITH_USERS = { tls: TLS, auth: ON }
const NEEDS_TLS = /spec\.auth\.enabled requires spec\.tls\.client/

export const AUTH_ACCEPTED: readonly (readonly [string, Json])[] = [
  ['users', WITH_USERS],
  ['users without certificates', { tls: { client: { ...TLS.client, mode: 'Server' } }, auth: ON }],
  ['auth that says nothing', { auth: {} }],
  ['auth that is off, without TLS', { auth: { ...ON, enabled: false } }],
]

export const AUTH_REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  ['users without TLS', { auth: ON }, NEEDS_TLS],
  ['users with TLS for peers alone', { tls: { peer: TLS.client }, auth: ON }, NEEDS_TLS],
  [
    'users without a Secret',
    { tls: TLS, auth: { enabled: true } },
    /needs rootCredentialsSecretRef/,
  ],
  ...['', 'prod/root', 'Root'].map((name): readonly [string, Json, RegExp] => [
    `a Secret of root that is called "${name}"`,
    { tls: TLS, auth: { ...ON, rootCredentialsSecretRef: { name } } },
    /name must be that of a Secret in this namespace/,
  ]),
]

export const AUTH_CHANGES: readonly (readonly [string, Json, Json, RegExp | undefined])[] = [
  ['users that come later', {}, WITH_USERS, undefined],
  ['users that go with TLS', WITH_USERS, { tls: null, auth: null }, undefined],
  ['TLS that goes while users stay', WITH_USERS, { tls: null }, NEEDS_TLS],
]
