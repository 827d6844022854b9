// The files of the report. New results replace those of the same measures and leave all others; page and charts follow from them.

import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readTextFile } from '../../../../lib/text-file.ts'
import { messageOf } from '../errors.ts'
import { MEASURES } from '../measures.ts'
import type { Results } from '../results.ts'
import { growthChart } from './growth-chart.ts'
import { page } from './page.ts'
import { targetsChart } from './targets-chart.ts'

const PAGE = 'benchmarks.md'
const RESULTS = 'benchmarks/results.json'
const FILE_BYTES_MAX = 64 * 1024 * 1024

/** None where there is no file yet. Throws for one from which no page can be made. */
export function readResults(folder: string): Results {
  const path = join(folder, RESULTS)
  if (!existsSync(path)) return {}
  try {
    const results = JSON.parse(readText(path)) as Results
    page(results, '')
    return results
  } catch (error) {
    const cure = 'restore it, or delete it to begin anew'
    throw new Error(`${path} holds no results (${messageOf(error)}): ${cure}`, { cause: error })
  }
}

/** The text of each file, by its path in the folder. */
export function renderReport(results: Results, pageBefore: string): Record<string, string> {
  const ordered = Object.fromEntries(MEASURES.map(({ key }) => [key, results[key]]))
  const json = JSON.stringify(ordered, shorten, 2)
  // From the rounded figures, so that the same page can be made again from the file.
  const kept = JSON.parse(json) as Results
  return {
    [RESULTS]: `${json}\n`,
    'benchmarks/targets.svg': targetsChart(kept),
    'benchmarks/growth.svg': growthChart(kept),
    [PAGE]: page(kept, pageBefore),
  }
}

export function updateReport(folder: string, fresh: Results): void {
  const pageBefore = existsSync(join(folder, PAGE)) ? readText(join(folder, PAGE)) : ''
  const files = renderReport({ ...readResults(folder), ...fresh }, pageBefore)
  mkdirSync(join(folder, 'benchmarks'), { recursive: true })
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name)
    writeFileSync(`${path}.tmp`, content)
    renameSync(`${path}.tmp`, path)
  }
}

function shorten(_key: string, value: unknown): unknown {
  const isFraction = typeof value === 'number' && !Number.isInteger(value)
  return isFraction ? Number(value.toPrecision(6)) : value
}

function readText(path: string): string {
  return readTextFile(path, FILE_BYTES_MAX).replaceAll('\r\n', '\n')
}
