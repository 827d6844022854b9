// Creates self-signed certificates for auto-TLS in the member's own directory, and reuses them
// until a third of their lifetime is left. They authenticate nothing, and only prevent
// eavesdropping.

import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'
import { createSelfSigned } from '../../../../lib/pki/certificate.ts'
import { isValidFor, serverName } from '../../../../lib/tls/validation.ts'
import { readMaterial } from '../../../../lib/tls/material.ts'

const YEAR_MS = 365 * 24 * 3_600_000
/** Other clocks may be behind ours. */
const BACKDATE_MS = 3_600_000
const CHECK_MS = 60_000

export interface SelfSignedOptions {
  readonly certificatePath: string
  readonly keyPath: string
  readonly commonName: string
  /** The names and addresses that the certificate must be valid for. */
  readonly hosts: readonly string[]
  readonly years: number
  readonly clock: Clock
}

/** Returns true if a new certificate was created. Rejects with the system's error. */
export async function ensureSelfSigned(options: SelfSignedOptions): Promise<boolean> {
  const { certificatePath, keyPath, commonName, hosts, years, clock } = options
  if (await isStillGood(options)) return false
  const nowMs = clock.wallMs()
  const pair = createSelfSigned({
    commonName,
    usages: ['server', 'client'],
    hosts: hosts.map(serverName),
    notBeforeMs: nowMs - BACKDATE_MS,
    notAfterMs: nowMs + years * YEAR_MS,
  })
  await mkdir(dirname(certificatePath), { recursive: true, mode: 0o700 })
  await replaceFile(keyPath, pair.key)
  await replaceFile(certificatePath, pair.certificate)
  return true
}

/** Repeats the check while a member runs: certificates expire, and clocks are corrected. */
export function keepSelfSigned(
  options: SelfSignedOptions,
  timers: Timers,
  onError: (error: unknown) => void,
): TimerHandle {
  let isBusy = false
  return timers.every(CHECK_MS, () => {
    if (isBusy) return
    isBusy = true
    void ensureSelfSigned(options)
      .catch(onError)
      .finally(() => (isBusy = false))
  })
}

async function isStillGood(options: SelfSignedOptions): Promise<boolean> {
  const { certificatePath, keyPath, hosts, clock } = options
  try {
    const [own, key] = await Promise.all([readFile(certificatePath), readFile(keyPath)])
    const files = {
      certificate: certificatePath,
      key: keyPath,
      authorities: undefined,
      revocations: undefined,
    }
    const read = readMaterial(files, (path) => ({ bytes: path === keyPath ? key : own }))
    if (!read.ok) return false
    const certificate = read.material.server!.leaf
    const [from, to] = [certificate.validFromDate.getTime(), certificate.validToDate.getTime()]
    const nowMs = clock.wallMs()
    const isYoung = from <= nowMs && nowMs < to - (to - from) / 3
    return isYoung && hosts.every((host) => isValidFor(certificate, host))
  } catch {
    // The files are missing or damaged. Replacing them is harmless, because nothing pins them.
    return false
  }
}

async function replaceFile(path: string, text: string): Promise<void> {
  const temporary = `${path}.new`
  await writeFile(temporary, text, { mode: 0o600 })
  await rename(temporary, path)
}
