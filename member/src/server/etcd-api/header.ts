// Encodes the header of every response: the cluster ID, member ID, revision and term.

import type { ServingMember } from '../../store/node/facade.ts'
import { Writer } from '../../wire/writer.ts'

const HEADER_TAG = (1 << 3) | 2
const CLUSTER_ID_TAG = 1 << 3
const MEMBER_ID_TAG = 2 << 3
const REVISION_TAG = 3 << 3
const TERM_TAG = 4 << 3

export class Header {
  readonly member: ServingMember
  /** The cluster and member IDs, which never change and are encoded once. */
  readonly #identity: Uint8Array

  constructor(member: ServingMember) {
    this.member = member
    const w = new Writer()
    w.byte(CLUSTER_ID_TAG)
    w.uint64(BigInt(`0x${member.clusterId}`))
    w.byte(MEMBER_ID_TAG)
    w.uint64(BigInt(`0x${member.memberId}`))
    this.#identity = w.finish()
  }

  /** Writes the header as the first field of a response. */
  write(w: Writer, revision: number): void {
    w.byte(HEADER_TAG)
    const mark = w.begin()
    w.raw(this.#identity)
    if (revision !== 0) writeRevision(w, revision)
    const { term } = this.member
    if (term !== 0) {
      w.byte(TERM_TAG)
      w.safeUint(term)
    }
    w.end(mark)
  }
}

function writeRevision(w: Writer, revision: number): void {
  w.byte(REVISION_TAG)
  w.safeInt(revision)
}
