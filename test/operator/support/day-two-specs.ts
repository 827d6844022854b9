// The rows about backups, restores, adoptions and recoveries for the tables in crd.process.test.ts.
// Data only.

type Json = Readonly<Record<string, unknown>>

const VOLUME = { pvc: { claimName: 'backups' } }
const BUCKET = { s3: { bucket: 'backups', credentialsSecretRef: { name: 'keys' } } }
const URL = 'https://example.org/demo.snap?signature=1'
const REQUEST = { requestId: 'first', acceptDataLoss: true }

const restore = (fields: Json): Json => ({ bootstrap: { restore: fields } })
const restoreTo = (to: unknown): Json =>
  restore({ location: BUCKET, object: 'prod/demo/archive', pointInTime: { to } })
const RESTORE = restore({ url: URL })
const ADOPT = { bootstrap: { adopt: {} } }

export const DAY_TWO_ACCEPTED: readonly (readonly [string, Json])[] = [
  ['no member for now', { replicas: 0 }],
  ['a backup before each upgrade', { backup: BUCKET, update: { backupBefore: 'Required' } }],
  ['a restore from a RaftBackup', restore({ backupRef: { name: 'nightly' } })],
  ['a restore from a bucket', restore({ location: BUCKET, object: 'prod/demo.snap' })],
  ['a restore from a volume', restore({ location: VOLUME, object: 'my file.snap' })],
  ['a restore from a URL', restore({ url: URL, sha256: 'aB'.repeat(32) })],
  ['an archive', { backup: { ...BUCKET, archive: {} } }],
  ['a restore to a time', restoreTo('2027-01-31T14:05:00.5+01:00')],
  ['a restore to a revision', restoreTo(42)],
  ['a restore to the latest point', restoreTo('latest')],
  ['an adoption', ADOPT],
  ['an adoption of one cluster', { bootstrap: { adopt: { clusterId: '0123456789abcdef' } } }],
]

export const DAY_TWO_REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  ['a required backup to nowhere', { update: { backupBefore: 'Required' } }, /needs spec\.backup/],
  ['two places for backups', { backup: { ...VOLUME, ...BUCKET } }, /exactly one of s3 and pvc/],
  ['an archive to nowhere', { backup: { archive: {} } }, /exactly one of s3 and pvc/],
  [
    'an interval without a unit',
    { backup: { ...VOLUME, archive: { interval: '10' } } },
    /archive.interval/,
  ],
  [
    'an interval under 50ms',
    { backup: { ...VOLUME, archive: { interval: '49ms' } } },
    /archive.interval/,
  ],
  ['a retention in weeks', { backup: { ...VOLUME, archive: { retention: '2w' } } }, /m, h or d/],
  ['a time without a zone', restoreTo('2027-01-31T14:05:00'), /a time with its zone/],
  ['a point in a file', restore({ url: URL, pointInTime: { to: 1 } }), /needs location/],
  ['an empty bootstrap', { bootstrap: {} }, /exactly one of restore and adopt/],
  ['a restore of nothing', restore({}), /exactly one of backupRef, location and url/],
  ['a restore of two files', restore({ url: URL, backupRef: { name: 'a' } }), /exactly one of/],
  ['a location without a file', restore({ location: VOLUME }), /give both or neither/],
  ['a file outside of its location', restore({ location: VOLUME, object: '../x' }), /path inside/],
  ['a bucket as a URL', restore({ url: 's3://backups/x' }), /for a bucket, use location/],
  ['a line of sha256sum', restore({ url: URL, sha256: `${'a'.repeat(64)}  x` }), /64 hex digits/],
  ['a name as a cluster id', { bootstrap: { adopt: { clusterId: 'demo' } } }, /16 lower-case hex/],
  ['a recovery without consent', { recovery: { requestId: 'a' } }, /acceptDataLoss: Required/],
  [
    'a recovery that may lose nothing',
    { recovery: { ...REQUEST, acceptDataLoss: false } },
    /must be true/,
  ],
]

/** Changes to a cluster that has formed on volumes of 8Gi. */
export const DAY_TWO_CHANGES: readonly (readonly [string, Json, Json, RegExp | undefined])[] = [
  ['a hibernation', {}, { replicas: 0 }, undefined],
  [
    'a size taken back that no volume has',
    { storage: { size: '800Gi' } },
    { storage: { size: '80Gi' } },
    undefined,
  ],
  ['a restore into a running cluster', {}, RESTORE, /this cluster has already started/],
  ['another file', RESTORE, restore({ url: `${URL}2` }), /this cluster has already started/],
  ['a restore that is removed', RESTORE, { bootstrap: null }, undefined],
  ['an adoption for the next time', {}, ADOPT, undefined],
  ['a recovery', {}, { recovery: REQUEST }, undefined],
  ['another survivor', { recovery: REQUEST }, { recovery: { survivor: 'a' } }, /a new requestId/],
  [
    'another request',
    { recovery: REQUEST },
    { recovery: { requestId: 'b', survivor: 'a' } },
    undefined,
  ],
]

/**
 * Changes to a cluster that has not formed. Each row ends with whether its bootstrap is recorded,
 * and the expected HTTP status.
 */
export const FIRST_START_CHANGES: readonly (readonly [string, Json, Json, boolean, number])[] = [
  ['a corrected cluster domain', { clusterDomain: 'x.org' }, { clusterDomain: 'y.org' }, true, 200],
  [
    'a cluster domain that is removed',
    { clusterDomain: 'x.org' },
    { clusterDomain: null },
    true,
    200,
  ],
  ['an adoption that is added', {}, ADOPT, false, 200],
  ['another file before the check', RESTORE, restore({ url: `${URL}2` }), false, 200],
  ['another file after it', RESTORE, restore({ url: `${URL}2` }), true, 422],
  ['a restore that is removed half-way', RESTORE, { bootstrap: null }, true, 422],
  ['an adoption of a cluster that is being made', {}, ADOPT, true, 422],
  [
    'another id to adopt',
    ADOPT,
    { bootstrap: { adopt: { clusterId: 'a'.repeat(16) } } },
    true,
    200,
  ],
]
