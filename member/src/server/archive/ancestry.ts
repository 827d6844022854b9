// Relates the timelines of an archive through their marks. A restore marks the end of its source
// with the ID of the new cluster. That mark takes effect once the new cluster has stored a base, and
// loses it if the source grows. So no step needs a conditional write. This module does no I/O.

import { inLogOrder, isBase, type Mark, type Position, type Timeline } from './catalog.ts'

export function hasMark({ marks }: Timeline, kind: Mark['kind']): boolean {
  return marks.some((mark) => mark.kind === kind)
}

export function namesSuccessor({ kind }: Mark): boolean {
  return kind === 'child' || kind === 'replaced'
}

export function clusterOf({ files, marks }: Timeline): string | undefined {
  return (files.find(isBase) ?? marks.find((mark) => !namesSuccessor(mark)))?.clusterId
}

/** Returns the last position that the timeline has reached, even if its file is lost. */
export function endOf({ files, lossRecords, marks }: Timeline): Position {
  const known = [...files.slice(-1), ...lossRecords, ...marks.filter(({ kind }) => kind === 'end')]
  const { index, revision, timeMs } = known.toSorted(inLogOrder).at(-1)!
  return { index, revision, timeMs }
}

/** True after an orderly stop. Any later file withdraws the mark. */
export function hasEnded(timeline: Timeline): boolean {
  const end = endOf(timeline)
  return timeline.marks.some((mark) => mark.kind === 'end' && inLogOrder(mark, end) === 0)
}

/** True if the timeline has never had a base, as opposed to having lost it. */
export function isUnfinished(timeline: Timeline): boolean {
  return hasMark(timeline, 'live') && !hasMark(timeline, 'ready') && timeline.windows.length === 0
}

/** Returns the timelines that have taken the place of this one, at `fromIndex` or later. */
export function successorsOf(
  timeline: Timeline,
  all: readonly Timeline[],
  fromIndex = endOf(timeline).index,
): Timeline[] {
  return timeline.marks
    .filter((mark) => namesSuccessor(mark) && mark.index >= fromIndex)
    .flatMap(({ clusterId }) => all.filter((one) => clusterOf(one) === clusterId))
    .filter((one) => one !== timeline && !isUnfinished(one))
}

/** Returns the timeline from which this one was restored, if the archive still has it. */
export function parentOf(timeline: Timeline, all: readonly Timeline[]): Timeline | undefined {
  const id = clusterOf(timeline)
  const isParent = ({ kind, clusterId }: Mark): boolean => kind === 'child' && clusterId === id
  return all.find((one) => one !== timeline && one.marks.some(isParent))
}

/** Returns the timelines that nothing continues. `latest` needs exactly one. */
export function currentTimelines(all: readonly Timeline[]): Timeline[] {
  const finished = all.filter((one) => !isUnfinished(one))
  const current = finished.filter((one) => successorsOf(one, all).length === 0)
  // Exact restores can repeat a cluster ID, so that marks form a cycle.
  return current.length > 0 ? current : finished
}

/** Returns all timelines that this one continues or replaces, the most distant first. */
export function ancestorsOf(timeline: Timeline, all: readonly Timeline[]): Timeline[] {
  const links = all.map((one) => ({ one, successors: successorsOf(one, all) }))
  const found = new Set([timeline])
  for (const next of found) {
    for (const { one, successors } of links) if (successors.includes(next)) found.add(one)
  }
  return [...found].slice(1).toReversed()
}
