// Tests the notifications to systemd. A shell script stands in for systemd-notify.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ServiceManager } from '../../../lib/process/service-manager.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

function manager(program = 'printf "%s\\n" "$NOTIFY_SOCKET $*" >>"$TOLD"') {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-notify-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const told = join(directory, 'told')
  writeFileSync(join(directory, 'systemd-notify'), `#!/bin/sh\n${program}\n`, { mode: 0o755 })
  const environment = { PATH: directory, NOTIFY_SOCKET: '@systemd', TOLD: told }
  const timers = new ManualTimers()
  const logged: { level: string; fields: object }[] = []
  let wake: (() => void) | undefined
  const write = (level: string) => (fields: unknown) => {
    logged.push({ level, fields: fields as object })
    wake?.()
  }
  const log = { info: write('info'), warn: write('warn') }
  /** Resolves once `count` messages have been sent or have failed. */
  const after = async (count: number): Promise<void> => {
    while (logged.length < count) await new Promise<void>((resolve) => (wake = resolve))
  }
  const started = ServiceManager.of({ environment, timers, log })!
  return { started, timers, logged, after, told: () => readFileSync(told, 'utf8') }
}

test('systemd is notified when the process serves and when it stops', async () => {
  const { started, timers, after, told } = manager()
  const serving = Promise.withResolvers<void>()
  started.starting(serving.promise)
  serving.resolve()
  await after(1)
  expect(timers.count).toBe(0)
  started.stopping()
  await after(2)
  expect(told()).toBe('@systemd READY=1\n@systemd STOPPING=1\n')
})

test('a member that waits for a majority reports readiness before systemd would kill it', async () => {
  const { started, timers, after, told } = manager()
  started.starting(new Promise(() => undefined))
  timers.advance(30_000)
  await after(1)
  expect(told()).toBe('@systemd READY=1\n')
})

test('a start that fails or is stopped early never reports readiness', async () => {
  const { started, timers, after, told } = manager()
  started.starting(Promise.reject(new Error('refused')))
  started.starting(new Promise(() => undefined))
  await Promise.resolve()
  started.stopping()
  timers.advance(60_000)
  await after(1)
  // This message follows any that were sent in the meantime.
  started.stopping()
  await after(2)
  expect(told()).toBe('@systemd STOPPING=1\n@systemd STOPPING=1\n')
})

test('a failed notification is logged with its reason', async () => {
  const { started, logged, after } = manager('echo "Failed to notify: refused" >&2; exit 1')
  started.stopping()
  await after(1)
  expect(logged).toMatchObject([{ level: 'warn', fields: { reason: 'Failed to notify: refused' } }])
})

test('nothing is sent without a service manager', () => {
  const log = { info: () => undefined, warn: () => undefined }
  const options = { timers: new ManualTimers(), log }
  expect(ServiceManager.of({ environment: {}, ...options })).toBeUndefined()
  expect(ServiceManager.of({ environment: { NOTIFY_SOCKET: '' }, ...options })).toBeUndefined()
})
