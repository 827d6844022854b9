// Both programs raise the timeout per address, for distant hosts, before they open a connection.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { ADDRESS_TIMEOUT_MS } from '../../../lib/net/far-hosts.ts'

/** The round-trip times around the world by cable, and through a geostationary satellite. */
const FAR_MS = [350, 620]
const TELL = `
  import { getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net'
  process.on('exit', () => process._rawDebug(getDefaultAutoSelectFamilyAttemptTimeout()))`

test.each(['member/raftbase.js', 'operator/src/main.ts'])(
  '%s raises the timeout per address',
  (program) => {
    const path = fileURLToPath(new URL(`../../../${program}`, import.meta.url))
    const preload = `data:text/javascript,${encodeURIComponent(TELL)}`
    const ended = spawnSync(process.execPath, ['--import', preload, path, '--version'], {
      encoding: 'utf8',
    })
    expect(ended.stdout).toContain('Version')
    expect(Number(ended.stderr)).toBe(ADDRESS_TIMEOUT_MS)
    expect(ADDRESS_TIMEOUT_MS).toBeGreaterThan(Math.max(...FAR_MS))
  },
)
