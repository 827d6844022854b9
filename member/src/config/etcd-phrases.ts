// etcd's wording for the problems that it detects only when it starts, rather than when it reads its
// flags. Messages quote these phrases, and `raftbase etcd` logs such a problem as etcd would.

export const START_PHRASES = {
  noLocalName: "couldn't find local name",
  missingUrl: 'but missing from',
  duplicateUrl: 'has duplicate url',
  badCluster: 'error setting up initial cluster',
  noCertificate: 'TLS key/cert',
} as const

export function isFoundAtStart(problem: string): boolean {
  return Object.values(START_PHRASES).some((phrase) => problem.includes(phrase))
}
