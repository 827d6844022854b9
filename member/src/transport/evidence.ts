// PURE: what a member knows of another one's disk, told to that one at each contact. A disk that holds less has forgotten what its
// member promised: it was exchanged for a blank one, or put back to an earlier state. Only its own member can tell without a race.

/** What somebody has seen of a member. Each part is on that member's disk before anybody can see it. */
export interface Evidence {
  /** The life of its data directory (node/start/lives.ts); left out where it has never told. */
  readonly life?: string
  /** The highest term in which it has said anything that binds it; 0: none. */
  readonly term: number
  /** Up to where it has acknowledged entries that are committed; 0: none. */
  readonly index: number
}

const FORM = /^([0-9a-f]{16}|-) (0|[1-9][0-9]{0,14}) (0|[1-9][0-9]{0,14})$/

export function encodeEvidence({ life = '-', term, index }: Evidence): string {
  return `${life} ${term} ${index}`
}

/** Undefined for what is left out or malformed: it says nothing. */
export function decodeEvidence(text: string | undefined): Evidence | undefined {
  const match = FORM.exec(text ?? '')
  if (match === null) return undefined
  const position = { term: Number(match[2]), index: Number(match[3]) }
  return match[1] === '-' ? position : { life: match[1]!, ...position }
}
