// The settings that control how a member joins its cluster and changes it.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import { type Parsed, splitList } from '../../../lib/config/typed-text.ts'
import { parsePeerUrl } from './address.ts'
import { CLUSTER_MEMBERS_MAX } from './limits.ts'
import { parseInitialCluster, parseName } from './setting-values.ts'
import type { SettingsReader } from './settings-reader.ts'

export interface ClusterConfig {
  /** These two apply to the membership changes that etcd clients request. */
  readonly learnersMax: number
  readonly isStrict: boolean
  /** If true, a member that has data ignores its configured name and the -initial settings. */
  readonly trustsDataDir: boolean
  /** The placeholder for this member in an initial cluster that comes from DNS. */
  readonly discoveredAs?: string
}

export function readCluster(reader: SettingsReader): ClusterConfig {
  return {
    learnersMax: reader.value('max-learners'),
    isStrict: reader.value('strict-reconfig-check'),
    trustsDataDir: reader.value('trust-data-dir'),
  }
}

/** Parses the -initial-cluster of a joining member. */
export function parseExistingCluster(text: string): Parsed<readonly InitialMember[]> {
  return parsePrintedCluster(text) ?? parseInitialCluster(text)
}

/**
 * Parses the member list of an existing cluster as `etcdctl member add` prints it: a name appears
 * once for each of its URLs, and other members that have not started have no name. Returns
 * undefined for any other text.
 */
function parsePrintedCluster(text: string): Parsed<readonly InitialMember[]> | undefined {
  const urlsByName = new Map<string, string[]>()
  const urls = new Set<string>()
  for (const part of splitList(text)) {
    const [, name, given] = /^([^=]*)=(.*)$/s.exec(part) ?? []
    if (name === undefined || (name !== '' && !parseName(name).ok)) return undefined
    const url = parsePeerUrl(given!)
    if (!url.ok || urls.has(url.value)) return undefined
    urls.add(url.value)
    urlsByName.set(name, [...(urlsByName.get(name) ?? []), url.value])
  }
  if (urlsByName.size === 0 || urlsByName.size > CLUSTER_MEMBERS_MAX) return undefined
  return { ok: true, value: [...urlsByName].map(([name, peerUrls]) => ({ name, peerUrls })) }
}
