// Helm, for tests of the chart: the one in KUBEBUILDER_ASSETS, else the one on the PATH.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { QUICK_GO } from './quick-go.ts'
import { findProgram } from './tools.ts'

const TIMEOUT_MS = 60_000
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024

export const CHART = join(import.meta.dirname, '..', '..', 'charts', 'raftbase-operator')

/** The path of Helm, or undefined if it is not installed. */
export const HELM = findProgram('helm')

/**
 * Without this flag Helm spends half of its time reading the server's OpenAPI documents, only to
 * learn that the server validates by itself. Helm 4 requests strict validation either way.
 */
export const SERVER_VALIDATES = '--disable-openapi-validation'

export interface HelmResult {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export async function helm(...args: readonly string[]): Promise<HelmResult> {
  try {
    const env = { ...process.env, ...QUICK_GO }
    const options = { timeout: TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX, env }
    const { stdout, stderr } = await promisify(execFile)(HELM!, args, options)
    return { code: 0, stdout, stderr }
  } catch (error) {
    const { code, stdout, stderr } = error as { code: unknown; stdout: string; stderr: string }
    if (typeof code !== 'number') throw error
    return { code, stdout, stderr }
  }
}
