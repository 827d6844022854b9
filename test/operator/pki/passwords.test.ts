// Tests reading root's password from a user's Secret. It is used verbatim or refused with a remedy,
// and never displayed.

import { expect, test } from 'vitest'
import {
  appliedRecord,
  begunRecord,
  operatorPasswordIn,
  readRootPassword,
  rootRecordIn,
} from '../../../operator/src/pki/passwords.ts'

function secretOf(data: object) {
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'given' }, data }
}

function read(fields: Readonly<Record<string, string | Buffer>>) {
  const data = Object.entries(fields).map(([key, value]) => [
    key,
    Buffer.from(value).toString('base64'),
  ])
  return readRootPassword(
    { name: 'given', namespace: 'prod' },
    secretOf(Object.fromEntries(data) as object),
  )
}

test.each(['hunter2', ' a:b c ', 'Größe 🎉', 'ä'.repeat(36)])('%j is used verbatim', (password) => {
  expect(read({ password })).toEqual({ password })
  expect(read({ password, username: 'root' })).toEqual({ password })
})

test.each([
  ['no key', {}, 'PasswordMissing', /has no key password: put/],
  ['another key', { Password: 'hunter2' }, 'PasswordMissing', /no key password, only Password/],
  ['an empty key', { password: '' }, 'PasswordMissing', /is empty/],
  ['a last line end', { password: 'hunter2\n' }, 'PasswordInvalid', /newline.*--from-literal/],
  ['one of Windows', { password: 'hunter2\r\n' }, 'PasswordInvalid', /newline/],
  ['two lines', { password: 'root\nhunter2' }, 'PasswordInvalid', /several lines/],
  ['a byte-order mark', { password: '\uFEFFhunter2' }, 'PasswordInvalid', /byte-order mark/],
  ['UTF-16', { password: Buffer.from('hunter2', 'utf16le') }, 'PasswordInvalid', /not UTF-8/],
  ['no base64', { password: Buffer.from('hunter22', 'base64') }, 'PasswordInvalid', /not UTF-8/],
  ['73 bytes', { password: `${'ä'.repeat(36)}a` }, 'PasswordInvalid', /73 bytes.*at most 72/],
  ['another user', { password: 'hunter2', username: 'admin' }, 'PasswordInvalid', /username/],
] as const)('a Secret with %s is refused', (_what, fields, reason, message) => {
  const { password, problem } = read(fields)
  expect([password, problem?.reason]).toEqual([undefined, reason])
  expect(problem?.message).toMatch(message)
  expect(problem?.message).toContain('Secret given')
  expect(problem?.message).not.toContain('hunter2')
})

test('a missing Secret is reported with the command that creates it', () => {
  expect(readRootPassword({ name: 'given', namespace: 'prod' }, undefined).problem).toEqual({
    reason: 'SecretMissing',
    message: expect.stringContaining('kubectl create secret generic given') as unknown,
  })
})

test("the record distinguishes root's password from another without storing it", () => {
  const begun = begunRecord()
  const operator = operatorPasswordIn(secretOf(begun))!
  expect(operator).toMatch(/^[0-9a-f]{48}$/)
  expect(operator).not.toBe(operatorPasswordIn(secretOf(begunRecord())))
  const data = { ...begun, ...appliedRecord({ root: 'hunter2', operator }) }
  const record = secretOf(data)
  expect(['hunter2', 'other'].map((root) => rootRecordIn(record, root))).toEqual(['same', 'other'])
  expect(
    Object.values(data)
      .map((value) => atob(value ?? ''))
      .join(),
  ).not.toContain('hunter2')
})
