// The rows about `spec.application` for the tables in crd.process.test.ts. Data only.

type Json = Readonly<Record<string, unknown>>

const HTTP = { name: 'http', port: 3000 }

function application(fields: Json): Json {
  return { version: '0.4.0', application: { image: 'example.com:5000/team/app:1.2', ...fields } }
}

export const APPLICATION_ACCEPTED: readonly (readonly [string, Json])[] = [
  ['an image by digest', application({ image: `app@sha256:${'a'.repeat(64)}` })],
  [
    'an application with every field',
    application({
      command: ['node'],
      args: ['main.ts'],
      ports: [HTTP],
      readinessCheck: { port: 3000, path: '/ready?full' },
      clients: { replicas: 0, resources: { requests: { cpu: 1 }, limits: { memory: '1.5Gi' } } },
      plainVoters: true,
    }),
  ],
]

export const APPLICATION_REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  ['an image without a tag', application({ image: 'example.com:5000/app' }), /tag or a digest/],
  ["a member's port", application({ ports: [{ ...HTTP, port: 8080 }] }), /ports\[0]\.port.*8080/],
  ["a member's port name", application({ ports: [{ ...HTTP, name: 'api' }] }), /another name/],
  ['a port twice', application({ ports: [HTTP, { ...HTTP, name: 'web' }] }), /a port twice/],
  ['a relative path', application({ readinessCheck: { port: 1, path: 'up' } }), /with a slash/],
  ['client pods of 0.3', { ...application({ clients: {} }), version: '0.3.1' }, /0.4.0 or later/],
  ['plain voters alone', application({ plainVoters: true }), /add spec.application.clients/],
  [
    'client memory in megabytes',
    application({ clients: { resources: { limits: { memory: '512MB' } } } }),
    /clients.resources.limits.memory/,
  ],
]
