// Compares the CRDs with the operator's types in both directions: fields, optionality and enums.
// The comparison is made of types, so `make typecheck` reports the paths that differ.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { RaftBackup, RaftBackupSchedule } from '../../../operator/src/api/backup.ts'
import type { RaftCluster } from '../../../operator/src/api/raft-cluster.ts'
import type * as Crd from './crd-types.gen.ts'
import { CRD_TYPES_PATH, makeCrdTypes } from './generate-crd-types.ts'

type IsOptional<T, Key extends keyof T> = object extends Pick<T, Key> ? true : false
type Unless<A, B, Message> = [A, B] extends [B, A] ? never : Message

/** Maps and objects that either side leaves open are passed on unread, and are not compared. */
type Diff<C, T, Path extends string> = unknown extends C
  ? never
  : [C, T] extends [readonly (infer A)[], readonly (infer B)[]]
    ? Diff<A, B, Path>
    : [C, T] extends [object, object]
      ? string extends keyof C | keyof T
        ? never
        : FieldDiff<C, T, Path, (keyof C | keyof T) & string>
      : Unless<C, T, `${Path}: type`>

type FieldDiff<C, T, Path extends string, Key extends string> = Key extends keyof C & keyof T
  ?
      | Unless<
          IsOptional<C, Key>,
          IsOptional<T, Key>,
          `${Path}.${Key}: optional in ${IsOptional<C, Key> extends true ? 'CRD' : 'type'}`
        >
      | Diff<Exclude<C[Key], undefined>, Exclude<T[Key], undefined>, `${Path}.${Key}`>
  : `${Path}.${Key}: missing`

type Parts = { spec?: unknown; status?: unknown }
type KindDiff<C extends Parts, T extends Parts, Kind extends string> =
  | Diff<NonNullable<C['spec']>, T['spec'], `${Kind}.spec`>
  | Diff<NonNullable<C['status']>, T['status'], `${Kind}.status`>

type Found = [
  KindDiff<Crd.RaftCluster, RaftCluster, 'cluster'>,
  KindDiff<Crd.RaftBackup, RaftBackup, 'backup'>,
  KindDiff<Crd.RaftBackupSchedule, RaftBackupSchedule, 'schedule'>,
][number]

/** `withDefaults` fills in these fields. */
type Defaulted =
  | 'clusterDomain'
  | 'image'
  | 'podMetadata'
  | 'resources'
  | 'server'
  | `services${'' | '.client' | '.leader'}`
  | 'monitoring'
  | `monitoring.${'podMonitor' | 'prometheusRule'}${'' | '.labels'}`

type Known =
  | `cluster.spec.${Defaulted}: optional in CRD`
  // The API server fills in this default, and the operator does not rely on that.
  | `cluster.spec.tls.${'client' | 'peer'}.issuerRef.kind: optional in type`
  // The CRD accepts only `true`, and enforces that with a validation rule.
  | 'cluster.spec.recovery.acceptDataLoss: type'

/** Only the operator writes the status, so its types may promise fields that the CRD does not require. */
type AlwaysWritten = `cluster.status.${string}: optional in CRD`

type None<T extends never> = T
export type Unexpected = None<Exclude<Found, Known | AlwaysWritten>>
export type Stale = None<Exclude<Known, Found>>

test('crd-types.gen.ts is what `make generate` writes', () => {
  expect(readFileSync(CRD_TYPES_PATH, 'utf8')).toBe(makeCrdTypes())
})
