// Runs once before the tests that start members: brings the bundle up to date, from which a member starts in half the time.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

const BUILD = join(import.meta.dirname, '../../member/bundle/build.js')

export function setup(): void {
  execFileSync(process.execPath, [BUILD], { stdio: 'inherit', timeout: 120_000 })
}
