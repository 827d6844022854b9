// Code branches on codes and reasons, so that rewording a message changes no behaviour.

import { expect, test } from 'vitest'
import { listFiles, readText } from '../support/architecture/repository.ts'

const MESSAGE = String.raw`(\b(message|serverMessage|msg|detail|hint|reason|cause)|String\((err|error|cause|warning)\))`
/** A sentence has a space, which a code or a reason never has. */
const SENTENCE = String.raw`['"\x60][^'"\x60\n]* `
const TESTS_TEXT = new RegExp(
  [
    String.raw`${MESSAGE}\)? [!=]== ${SENTENCE}`,
    String.raw`${MESSAGE}\??\.(includes|startsWith|endsWith)\(${SENTENCE}`,
    String.raw`\.test\((?!detail)[\w.?]*${MESSAGE}\)`,
  ].join('|'),
)

/** Each of these files translates the errors of other software, which offers nothing but text. */
const EDGES = {
  'lib/cron.ts': 'croner',
  'member/src/store/wal/disk.ts': 'node:sqlite',
  'member/src/server/backup/s3-errors.ts': 'S3',
  'operator/src/kube/server-message.ts': 'the API server of Kubernetes',
}

test('only the edges to other software test the text of a message', () => {
  const sources = listFiles().filter((path) => /^(lib|member\/src|operator)\/.*\.ts$/.test(path))
  expect(sources.filter((path) => TESTS_TEXT.test(readText(path)))).toEqual(
    Object.keys(EDGES).toSorted(),
  )
})

test.each([
  ["error.message !== 'lease already exists'", true],
  ["error.message.startsWith('this port serves')", true],
  ['/too many operations/.test(String(error))', true],
  ['TRANSIENT.test(status.message)', true],
  ["reason === 'leaseExists' ? 'a b' : ''", false],
  ["message === '' || isLate", false],
])('%s tests the text of a message: %s', (code, isFound) => {
  expect(TESTS_TEXT.test(code)).toBe(isFound)
})
