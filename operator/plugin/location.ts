// Converts a backup location as users type it, `s3://BUCKET/PATH` or `pvc://CLAIM/PATH`, to its
// form in the CRDs.

import { defined } from '../../lib/defined.ts'
import type { BackupLocation } from '../src/api/crd-types.gen.ts'
import { Failure } from './failure.ts'
import type { Flag, Flags } from './flags.ts'

export const S3_FLAGS: readonly Flag[] = [
  {
    name: 's3-secret',
    value: 'NAME',
    help: 'Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  },
  {
    name: 's3-endpoint',
    value: 'URL',
    help: 'URL of an S3-compatible server (default: Amazon S3)',
  },
  { name: 's3-region', value: 'REGION', help: 'region of the bucket' },
  { name: 's3-ca-secret', value: 'NAME', help: "Secret with the endpoint's CA in ca.crt" },
]

/** Splits the text into a location and a path. Returns undefined if it has neither scheme. */
export function placeOf(
  text: string,
  flags: Flags,
): { root: BackupLocation; path: string } | undefined {
  const [, scheme, name, path = ''] = /^(s3|pvc):\/\/([^/]+)\/*(.*)$/.exec(text) ?? []
  if (name === undefined) return undefined
  if (scheme === 'pvc') return { root: { pvc: { claimName: name } }, path }
  const [secret, ca] = [flags.text('s3-secret'), flags.text('s3-ca-secret')]
  if (secret === undefined) {
    throw new Failure('usage', `s3://${name} needs --s3-secret NAME: ${S3_FLAGS[0]!.help}`)
  }
  const optional = defined({
    endpoint: flags.text('s3-endpoint'),
    region: flags.text('s3-region'),
    caSecretRef: ca === undefined ? undefined : { name: ca },
  })
  return {
    root: { s3: { bucket: name, credentialsSecretRef: { name: secret }, ...optional } },
    path,
  }
}

/** Rejects S3 flags without an S3 location, because they would be ignored. */
export function refuseStrayS3Flags(flags: Flags, flag: string): void {
  if (flags.text(flag)?.startsWith('s3://') === true) return
  const stray = S3_FLAGS.find(({ name }) => flags.text(name) !== undefined)
  if (stray !== undefined)
    throw new Failure('usage', `--${stray.name} needs --${flag} s3://BUCKET/PATH`)
}
