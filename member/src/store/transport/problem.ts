// Encodes and decodes the refusal of a peer connection as an RFC 9457 problem document.

import { Buffer } from 'node:buffer'
import { type ErrorCode, ERROR_CODES, RaftbaseError } from '../../../../lib/errors.ts'
import type { Refusal } from './handshake.ts'

export const PROBLEM_TYPE = 'application/problem+json'

/** Bound of a problem document that is read. */
export const PROBLEM_BYTES_MAX = 16 * 1024

const TITLE: Readonly<Record<number, string>> = {
  400: 'Bad Request',
  403: 'Forbidden',
  404: 'Not Found',
  405: 'Method Not Allowed',
  409: 'Conflict',
  410: 'Gone',
  412: 'Precondition Failed',
  421: 'Misdirected Request',
  426: 'Upgrade Required',
  500: 'Internal Server Error',
  503: 'Service Unavailable',
}

/** The reason if the responder is another port of a member, or another program. */
export const NOT_A_PEER = 'notAPeer'

export function titleOf(status: number): string {
  return TITLE[status] ?? 'Error'
}

export function encodeProblem(refusal: Refusal): Buffer {
  const { status, code, reason, detail, expected, got, initialCluster } = refusal
  const type = `urn:raftbase:error:${code}`
  const problem = { type, title: titleOf(status), status, code, reason, detail, expected, got }
  return Buffer.from(JSON.stringify({ ...problem, initialCluster }))
}

/** A received refusal. Missing or invalid fields are undefined. */
export interface Problem {
  readonly status: number
  readonly code: ErrorCode | undefined
  readonly reason: string | undefined
  readonly detail: string | undefined
  readonly expected: string | undefined
  readonly got: string | undefined
  readonly initialCluster: string | undefined
}

/** Decodes an untrusted response. Any input yields a Problem. */
export function decodeProblem(status: number, body: Uint8Array): Problem {
  let parsed: unknown
  try {
    parsed = JSON.parse(Buffer.from(body).toString())
  } catch {
    // A proxy or another program has responded, so only the status is usable.
    parsed = undefined
  }
  const fields = (typeof parsed === 'object' && parsed !== null ? parsed : {}) as Record<
    string,
    unknown
  >
  const field = (name: string): string | undefined => {
    const value = Object.hasOwn(fields, name) ? fields[name] : undefined
    return typeof value === 'string' ? value.slice(0, PROBLEM_BYTES_MAX) : undefined
  }
  const code = ERROR_CODES.find((known) => known === field('code'))
  return {
    status,
    code,
    reason: field('reason'),
    detail: field('detail'),
    expected: field('expected'),
    got: field('got'),
    initialCluster: field('initialCluster'),
  }
}

/**
 * Converts a received refusal to an error. `expected` and `got` are from the refusing side's point
 * of view.
 */
export function problemError(problem: Problem, details: Record<string, unknown>): RaftbaseError {
  const { status, code, reason, detail, expected, got, initialCluster } = problem
  if (code === undefined || code === 'ROUTE_NOT_FOUND') {
    const why = `the endpoint is not a member's peer URL (HTTP ${status}): correct its address (-peer-url, port 2380 by default)`
    return new RaftbaseError('PEER_UNREACHABLE', 'peer cannot be reached', {
      details: { ...details, status, reason: NOT_A_PEER, detail: why },
    })
  }
  const all = { ...details, status, reason, detail, expected, got, initialCluster }
  return new RaftbaseError(code, 'peer refused the connection', {
    details: all,
  })
}
