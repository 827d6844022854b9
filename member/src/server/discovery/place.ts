// Finds out on which machine this instance runs.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import type { Place } from '../../../../lib/placement/survival.ts'

/** Clones of one running virtual machine share a boot ID, so the zone is part of the node's ID. */
export function ownPlace(zone: string | undefined): Place {
  const hash = createHash('sha256').update(`${zone ?? ''}/${machineId()}`)
  return { node: hash.digest('hex').slice(0, 8), zone }
}

/** Containers have their own host names, and share the boot ID of their machine's kernel. */
function machineId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8')
  } catch {
    // Only Linux has the file, and a sandbox may hide it.
    return hostname()
  }
}
