// Tests the operator's message about an unreachable API server for each Node.js error code.

import { expect, test } from 'vitest'
import { describeConnectionError } from '../../../operator/src/kube/connection-error.ts'

test.each<[string, string, object, string | undefined]>([
  [
    'a wrong name',
    'https://k8s.example:6443',
    { code: 'ENOTFOUND' },
    'there is no host k8s.example: correct the address of the API server, or the DNS',
  ],
  [
    'another host than the certificate is for',
    'https://10.0.0.1:6443',
    {
      code: 'ERR_TLS_CERT_ALTNAME_INVALID',
      host: '10.0.0.1',
      cert: { subjectaltname: 'DNS:k8s.example' },
    },
    'the certificate of 10.0.0.1:6443 is for DNS:k8s.example: use an address that it is for',
  ],
  [
    'a wrong clock',
    'https://10.0.0.1:6443',
    { code: 'CERT_NOT_YET_VALID' },
    'the certificate, or one in its chain, is not valid yet according to the local clock (10.0.0.1:6443): renew it, or set the clock',
  ],
  [
    'https where there is none',
    'https://127.0.0.1:8001',
    { code: 'ERR_SSL_WRONG_VERSION_NUMBER' },
    '127.0.0.1:8001: it does not speak TLS',
  ],
  [
    'http where there is TLS',
    'http://127.0.0.1:6443',
    { code: 'ECONNRESET' },
    '127.0.0.1:6443 closed the connection without an answer: if it speaks TLS, its address begins with https://',
  ],
  ['a broken connection', 'https://10.0.0.1:6443', { code: 'ECONNRESET' }, undefined],
])('%s', (_what, url, error, sentence) => {
  expect(describeConnectionError(new URL(url), error)).toBe(sentence)
})
