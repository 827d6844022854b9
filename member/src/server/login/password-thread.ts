// The worker thread that computes bcrypt, one job at a time. passwords.ts starts it.

import { Buffer } from 'node:buffer'
import { timingSafeEqual } from 'node:crypto'
import { parentPort } from 'node:worker_threads'
import { genSaltSync, hashSync } from 'bcryptjs'

/** The result is the new hash, or whether the password matches the given hash. */
export type PasswordJob =
  | { readonly password: string; readonly cost: number }
  | { readonly password: string; readonly hash: string }

/** The length of the prefix before the digest: version, cost and salt. */
const SETTING_LENGTH = 29

function work(job: PasswordJob): string | boolean {
  if ('cost' in job) return hashSync(job.password, genSaltSync(job.cost))
  const found = hashSync(job.password, job.hash.slice(0, SETTING_LENGTH))
  return timingSafeEqual(Buffer.from(found), Buffer.from(job.hash))
}

parentPort?.on('message', (job: PasswordJob) => {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a port has no origin
  parentPort?.postMessage(work(job))
})
