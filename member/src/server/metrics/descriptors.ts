// Reads the process's limit on open file descriptors, which client connections must stay below.

import { readFileSync } from 'node:fs'

const LIMITS_FILE = '/proc/self/limits'

/** Returns the soft limit, or undefined if it is unknown or unlimited. */
export function descriptorsMax(): number | undefined {
  let text: string
  try {
    text = readFileSync(LIMITS_FILE, 'utf8')
  } catch {
    return undefined // Only Linux has this file.
  }
  return parseDescriptorsMax(text)
}

/**
 * Parses /proc/PID/limits. In `Max open files 1024 524288 files`, the first number is the soft
 * limit.
 */
export function parseDescriptorsMax(text: string): number | undefined {
  const value = /^Max open files +(\d+|unlimited)/m.exec(text)?.[1]
  return value === undefined || value === 'unlimited' ? undefined : Number(value)
}
