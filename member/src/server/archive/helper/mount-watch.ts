// Notices that the mount of a path was replaced. It reads only the kernel's table of mounts, which
// answers even while a mount hangs.

import { existsSync, readFileSync } from 'node:fs'

const MOUNT_TABLE = '/proc/self/mountinfo'

interface Mount {
  /** The kernel does not reuse an ID while a call still waits for that mount. */
  readonly id: string
  /** This ends with a slash. */
  readonly point: string
}

/** Only Linux has this table. */
export function readMountTable(): string {
  return existsSync(MOUNT_TABLE) ? readFileSync(MOUNT_TABLE, 'utf8') : ''
}

export class MountWatch {
  #known: Mount | undefined

  /** Returns true once for each replacement. */
  update(table: string, path: string): boolean {
    const mounts = mountsIn(table).filter(({ point }) => `${path}/`.startsWith(point))
    const current = mounts.toSorted((a, b) => a.point.length - b.point.length).at(-1)
    const known = this.#known
    const isGone = known !== undefined && !mounts.some(({ id }) => id === known.id)
    // While nothing is mounted there, the path leads to the disk below, which is not the archive.
    if (isGone && current?.point !== known.point) return false
    this.#known = current
    return isGone
  }
}

function mountsIn(table: string): Mount[] {
  return table.split('\n').flatMap((line) => {
    const { 0: id, 4: escaped } = line.split(' ')
    if (id === undefined || escaped === undefined) return []
    const point = escaped.replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCodePoint(Number.parseInt(octal, 8)),
    )
    return { id, point: point === '/' ? point : `${point}/` }
  })
}
