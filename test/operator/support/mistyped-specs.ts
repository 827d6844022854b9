// Common typos in a spec, for crd.process.test.ts. Each is refused with one sentence, whether the
// cluster is new or has formed. Data only.

type Json = Readonly<Record<string, unknown>>

const VERSION = /spec\.version must be a version such as 1\.2\.3 or 1\.3\.0-rc\.1, without a v/
const HEARTBEAT = /spec\.raft\.heartbeatInterval must be 10ms to 10s, as whole ms or s/
const TIMEOUT = /spec\.raft\.electionTimeout must be at most 50s, as whole ms or s/
const QUANTITY =
  /spec\.resources\.\w+\[memory\].* must be a quantity that is not negative, such as 500m or 1Gi/
const IMAGE = /spec\.image\.repository must be the name of an image, such as registry\.example\.org/
const HOURS = /spec\.tls\.client\.duration.* must be a number of hours, such as 2160h/

const withDuration = (duration: string): Json => ({
  tls: { client: { source: 'SelfManaged', duration } },
})

export const MISTYPED: readonly (readonly [string, Json, RegExp])[] = [
  ['a version with a v', { version: 'v0.2.1' }, VERSION],
  ['a version of two numbers', { version: '0.2' }, VERSION],
  ['a version by name', { version: 'latest' }, VERSION],
  ['a version with a build', { version: '0.2.1+build' }, VERSION],
  ['a version after a space', { version: ' 0.2.1' }, VERSION],
  ['an empty version', { version: '' }, VERSION],
  ['a version beyond all numbers', { version: '99999999999999999999.1.1' }, VERSION],
  ['a heartbeat without a unit', { raft: { heartbeatInterval: '100' } }, HEARTBEAT],
  ['a heartbeat of half a second', { raft: { heartbeatInterval: '0.5s' } }, HEARTBEAT],
  ['a heartbeat of an age', { raft: { heartbeatInterval: '99999999999999s' } }, HEARTBEAT],
  ['an election timeout without a unit', { raft: { electionTimeout: '1000' } }, TIMEOUT],
  ['an election timeout in minutes', { raft: { electionTimeout: '1m' } }, TIMEOUT],
  ['memory in GB', { resources: { limits: { memory: '1GB' } } }, QUANTITY],
  [
    'a request in GB below a limit',
    { resources: { requests: { memory: '1GB' }, limits: { memory: '2Gi' } } },
    QUANTITY,
  ],
  [
    'memory in GB beside a quota',
    { resources: { limits: { memory: '1GB' } }, server: { quotaBackendBytes: '1Mi' } },
    QUANTITY,
  ],
  ['a volume in GB', { storage: { size: '10GB' } }, /size must be a quantity of at least 256Mi/],
  ['an image with a digest', { image: { repository: 'a/b@sha256:0123' } }, IMAGE],
  ['an image as a URL', { image: { repository: 'https://a.example.org/b' } }, IMAGE],
  ['a duration in days', withDuration('90d'), HOURS],
  ['a duration as cert-manager writes it', withDuration('2160h0m0s'), HOURS],
]
