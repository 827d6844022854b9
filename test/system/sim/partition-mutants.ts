// Mutants of the library's partitions, which partition-owners.ts has to catch.

import type { Mutant } from './mutant.ts'

const PARTITIONS = 'member/src/sdk/partitions'

export const PARTITION_MUTANTS: readonly Mutant[] = [
  {
    name: 'partition-not-fenced',
    what: "the writes of a partition's work do not depend on its ownership",
    file: `${PARTITIONS}/runs.ts`,
    from: 'new Keys(this.#rpc, { key: keyBytes(key), token })',
    to: 'new Keys(this.#rpc)',
    caughtBy: ['deposed owners'],
    seedsMax: 3,
    isPartitions: true,
  },
  {
    name: 'partition-taken-from-owner',
    what: 'a claim overwrites the key of a partition that has an owner',
    file: `${PARTITIONS}/transactions.ts`,
    from: '...otherCounts, ...areFree]',
    to: '...otherCounts]',
    caughtBy: ['one owner'],
    seedsMax: 30,
    isPartitions: true,
  },
  {
    name: 'partition-outlives-lease',
    what: 'work goes on when the lease of its instance has run out',
    file: `${PARTITIONS}/participant.ts`,
    from: "this.#runs.loseAll(session.checkLoss() ?? { reason: 'unconfirmed', cause })",
    to: 'void cause',
    caughtBy: ['one owner'],
    seedsMax: 10,
    isPartitions: true,
  },
]
