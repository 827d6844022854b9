// The rows about `spec.auth` for the tables in crd.process.test.ts. Data only.

type Json = Readonly<Record<string, unknown>>

const TLS = { client: { source: 'SelfManaged' } }
const SERVER_ONLY = { client: { ...TLS.client, mode: 'Server' } }
const ON = { enabled: true, rootCredentialsSecretRef: { name: 'demo.root-1' } }
const WITH_USERS = { tls: TLS, auth: ON }
const NEEDS_TLS = /spec\.auth\.enabled requires spec\.tls\.client/

const SHOP = { name: 'shop', permissions: [{ names: ['shop-'] }] }
const declaring = (...users: readonly Json[]): Json => ({ tls: TLS, auth: { ...ON, users } })
const permitting = (permission: Json): Json => declaring({ ...SHOP, permissions: [permission] })
const withSecret = (name: string, secret: Json): Json => ({ ...SHOP, name, secret })

export const AUTH_ACCEPTED: readonly (readonly [string, Json])[] = [
  ['declared users before auth is on', { tls: TLS, auth: { users: [SHOP], sharedAccess: true } }],
  [
    'every kind of permission',
    permitting({ access: 'Read', keys: ['lock/'], names: ['sessions'], adapters: ['BullMQ'] }),
  ],
  [
    'one name of a Secret in three namespaces',
    declaring(
      withSecret('a', { name: 'db' }),
      withSecret('b', { name: 'db', namespace: 'b' }),
      withSecret('c', { name: 'db', namespace: 'c' }),
    ),
  ],
  [
    'a hundred users',
    declaring(
      ...Array.from({ length: 100 }, (_, at) =>
        withSecret(`u${at}`, { name: 'db', namespace: `n${at}` }),
      ),
    ),
  ],
  ['an administrator without permissions', declaring({ name: 'ops', admin: true })],
  [
    'users with passwords and without client certificates',
    {
      tls: SERVER_ONLY,
      auth: {
        ...ON,
        users: [
          { ...SHOP, password: {} },
          { name: 'a', compact: true, password: { secretRef: { name: 'a' } } },
        ],
      },
    },
  ],
  ['users', WITH_USERS],
  ['users without certificates', { tls: { client: { ...TLS.client, mode: 'Server' } }, auth: ON }],
  ['auth that says nothing', { auth: {} }],
  ['auth that is off, without TLS', { auth: { ...ON, enabled: false } }],
]

export const AUTH_REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  ['declared users without TLS', { auth: { users: [SHOP] } }, /with the mode Mutual/],
  [
    'shared access without client certificates',
    { tls: { client: { ...TLS.client, mode: 'Server' } }, auth: { sharedAccess: true } },
    /with the mode Mutual/,
  ],
  [
    'a user with neither a password nor client certificates',
    { tls: SERVER_ONLY, auth: { users: [{ ...SHOP, name: 'a', password: {} }, SHOP] } },
    /give every user a password/,
  ],
  ['a user that is declared twice', declaring(SHOP, SHOP), /Duplicate value/],
  ['the user root', declaring({ ...SHOP, name: 'root' }), /belong to the operator/],
  [
    "the operator's user",
    declaring({ ...SHOP, name: 'raftbase-operator' }),
    /belong to the operator/,
  ],
  ['a user with a dot', declaring({ ...SHOP, name: 'shop.web' }), /only lower-case letters/],
  ['a user without permissions', declaring({ name: 'shop' }), /set permissions, compact or admin/],
  ['a permission for nothing', permitting({ allKeys: false }), /covers nothing/],
  ['an empty prefix', permitting({ keys: [''] }), /at least 1 chars/],
  ['a wildcard', permitting({ keys: ['shop/*'] }), /remove the \*/],
  ["a name that covers everybody's sessions", permitting({ names: ['session'] }), /make it longer/],
  [
    'a Secret with its namespace in the name',
    declaring(withSecret('a', { name: 'a/db' })),
    /a Secret's name/,
  ],
  [
    'two users with one Secret',
    declaring(
      withSecret('a', { name: 'db', namespace: 'x' }),
      withSecret('b', { name: 'db', namespace: 'x' }),
    ),
    /two users have the same Secret/,
  ],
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
