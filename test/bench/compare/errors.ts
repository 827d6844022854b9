// The two ways in which a run does not count.

/** The run was disturbed, by an election for example. It is thrown away and repeated, and the page says so. */
export class SpoiledRun extends Error {}

/** A system answered or stored something else than it should have. Nothing is repeated, and no figure is written. */
export class WrongResult extends Error {}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
