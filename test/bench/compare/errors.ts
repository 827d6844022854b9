// Defines the two ways in which a run can be invalid.

/**
 * The run was disturbed, for example by an election. It is discarded and repeated, and the page
 * reports that.
 */
export class SpoiledRun extends Error {}

/**
 * A system returned or stored a wrong result. The run is not repeated, and no figure is written.
 */
export class WrongResult extends Error {}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
