// The raw results as they are kept, and the verdict that follows from one. Each result says when, where and of what it was
// measured, so that results of several runs can stand side by side.

import type { Run } from './cluster/observe.ts'
import type { LoadResult } from './generator/load.ts'
import type { Measure } from './measures.ts'
import { type Spread, spread, sum } from './statistics.ts'

export interface Sample {
  readonly value: number
  /** The load that the value comes from. */
  readonly run?: Run | LoadResult
  /** Of a figure of memory: without pages of files, and right after the load. */
  readonly anonymousMb?: number
  readonly beforeRestMb?: number
}

export interface Pair {
  readonly raftbase: Sample
  /** Missing where there was nothing to compare with. */
  readonly other?: Sample
}

export interface Result {
  readonly date: string
  readonly commit: string
  readonly machine: string
  /** The systems, with versions and flags. */
  readonly raftbase: string
  readonly other?: string
  /** Of each timed load. */
  readonly seconds: number
  /** Below 1 in a trial, whose stores are smaller than the titles say. */
  readonly scale: number
  /** What else the machine did meanwhile, on average. */
  readonly otherLoadCores: number
  readonly thrownAway: readonly { readonly reason: string }[]
  readonly pairs: readonly Pair[]
}

/** By the key of the measure. */
export type Results = Readonly<Record<string, Result>>

export type Level = 'ship' | 'goal' | 'moonshot'
export const LEVELS: readonly Level[] = ['ship', 'goal', 'moonshot']

export interface Summary {
  readonly raftbase: Spread
  readonly other: Spread | undefined
  /** Of each pair. */
  readonly ratios: readonly number[]
  /** What the targets bound; undefined for a ratio without the other system. */
  readonly measured: Spread | undefined
  /** The ratio of the totals of all runs, for a pooled measure. */
  readonly pooled: number | undefined
  /** The best level up to which all are reached, and the first that is not. */
  readonly reached: Level | undefined
  readonly missed: Level | undefined
}

export function summarize(measure: Measure, result: Result): Summary {
  const ours = result.pairs.map((pair) => pair.raftbase)
  const theirs = result.pairs.flatMap((pair) => pair.other ?? [])
  const hasOther = theirs.length === ours.length
  const raftbase = spread(ours.map(({ value }) => value))
  const other = hasOther ? spread(theirs.map(({ value }) => value)) : undefined
  const ratios = hasOther ? ours.map(({ value }, i) => value / theirs[i]!.value) : []
  const measured = measure.isOwn === true ? raftbase : hasOther ? spread(ratios) : undefined
  const pooled = measure.isPooled === true && hasOther ? pool(ours) / pool(theirs) : undefined
  const summary = { raftbase, other, ratios, measured, pooled }
  if (measured === undefined) return { ...summary, reached: undefined, missed: undefined }
  const figures = [measured.median, pooled ?? measured.median]
  const levels = LEVELS.filter((level) => measure[level] !== undefined)
  const missed = levels.find((level) =>
    figures.some((figure) => !isWithin(measure.better, { figure, bound: measure[level]! })),
  )
  const reached = levels[(missed === undefined ? levels.length : levels.indexOf(missed)) - 1]
  return { ...summary, reached, missed }
}

export function isWithin(better: Measure['better'], values: { figure: number; bound: number }) {
  return better === 'higher' ? values.figure >= values.bound : values.figure <= values.bound
}

function pool(samples: readonly Sample[]): number {
  const calls = samples.map(({ run }) => run?.acknowledged ?? 1)
  return sum(samples.map(({ value }, i) => value * calls[i]!)) / sum(calls)
}
