// Encodes what a member remembers about a peer's disk, which it sends to that peer on every
// connection. A disk that holds less was replaced or rolled back, and has lost votes or
// acknowledged entries. Only the disk's own member can make that comparison without a race.

/** A peer's record of a member. Each value was on that member's disk before a peer could see it. */
export interface Evidence {
  /** The member's data directory ID, or absent if it never sent one. */
  readonly directoryId?: string
  /** The highest term in which the member has sent a binding message, or 0. */
  readonly term: number
  /** The highest committed index that the member has acknowledged, or 0. */
  readonly index: number
}

const FORM = /^([0-9a-f]{16}|-) (0|[1-9][0-9]{0,14}) (0|[1-9][0-9]{0,14})$/

export function encodeEvidence({ directoryId = '-', term, index }: Evidence): string {
  return `${directoryId} ${term} ${index}`
}

/** Returns undefined for a missing or malformed header, which proves nothing. */
export function decodeEvidence(text: string | undefined): Evidence | undefined {
  const match = FORM.exec(text ?? '')
  if (match === null) return undefined
  const position = { term: Number(match[2]), index: Number(match[3]) }
  return match[1] === '-' ? position : { directoryId: match[1]!, ...position }
}
