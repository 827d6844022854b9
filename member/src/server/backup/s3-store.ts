// A backup as an object in S3. It is always uploaded in parts, and its mark is its metadata.

import type { S3Location } from './location.ts'
import type { S3Client } from './s3-client.ts'
import { abortUploads, S3Object } from './s3-object.ts'
import type { BackupStore } from './storage.ts'

export function s3Store(client: S3Client, location: S3Location): BackupStore {
  const object = new S3Object(client, location)
  return {
    location: object.location,
    read: () => object.read(),
    inspect: () => object.inspect(),
    async write(mark, chunks) {
      await object.upload(chunks, mark)
    },
    // An object that can be seen is durable.
    async makeDurable() {},
    remove: ({ etag }) => object.remove(etag),
    async removeLeftovers(id) {
      // An unfinished upload has no visible metadata, so its owner is known only if the key has the
      // id.
      if (!location.key.includes(id)) return
      await abortUploads(client, location, (key) => key === location.key)
    },
  }
}
