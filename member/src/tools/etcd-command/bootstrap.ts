// Applies etcd's rules for the flags that begin with `initial-`. They count only at the first
// start, and the advertised peer URL may be an alias of the member's entry in --initial-cluster.
// This file adjusts the settings so that the member's own rules give the same result.

import { join } from 'node:path'
import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import { splitList } from '../../../../lib/config/typed-text.ts'
import { START_PHRASES } from '../../config/etcd-phrases.ts'
import { findStore, hasMemberData, isUnstartedRestore } from '../../server/boot/etcd-data.ts'
import { isSecureUrl, parsePeerUrl } from '../../config/address.ts'
import { parseExistingCluster } from '../../config/cluster-config.ts'
import { RESTORED_FILE } from '../../store/wal/metadata.ts'
import type { Findings, Given } from './given.ts'
import type { Settings } from './translation.ts'

interface BootstrapOptions {
  /** True if the data directory has a member's data. */
  readonly isInitialized: boolean
  /** Returns the addresses of a host, or none if its name does not resolve. Never rejects. */
  readonly resolve: (host: string) => Promise<readonly string[]>
  readonly found: Findings
}

const ADVERTISED = 'initial-advertise-peer-urls'
/** etcdutl and `raftbase snapshot restore` write here if they get neither a name nor a directory. */
const UNNAMED_RESTORES = ['default.etcd', 'data/n1']

export async function bootstrap(given: Settings, options: BootstrapOptions): Promise<Settings> {
  const settings = new Map(given)
  const listened = given.get('listen-peer-urls')!
  const typed = given.get(ADVERTISED)
  const scheme = splitList(listened).every(isSecureUrl) ? 'https' : 'http'
  const urls = canonical(typed ?? `${scheme}://localhost:2380`)
  if (options.isInitialized) {
    settings.delete('initial-cluster')
    return settings.set('initial-cluster-state', 'existing').set(ADVERTISED, urls.join(','))
  }
  const entry = ownEntry(given)
  const unlisted = urls.filter((url) => !entry.includes(url))
  if (entry.length > 0 && unlisted.length > 0 && entry.every((url) => urls.includes(url))) {
    const cluster = `--initial-cluster=${given.get('initial-cluster')}`
    options.found.problems.push(
      `--${ADVERTISED} has ${unlisted.join(',')} ${START_PHRASES.missingUrl} ${cluster}`,
    )
  }
  // When it listens on every address, etcd advertises the machine's address. The entry shows which
  // one that is.
  const isDerived = typed === undefined && listened.includes('//0.0.0.0:') && entry.length > 0
  const isEntry = isDerived || (await areSame({ urls, entry }, options.resolve))
  return settings.set(ADVERTISED, (isEntry ? entry : urls).join(','))
}

/**
 * Without a directory, `raftbase snapshot restore` writes to `data/NAME`, and etcd's default is
 * `NAME.etcd`. A member that is given none takes the restored one unless its default has data. It
 * does not bootstrap an empty cluster beside a restore that was given no name and has never been
 * started.
 */
export function withRestoredDirectory(
  settings: Settings,
  options: { readonly given: Given; readonly workingDirectory: string; readonly found: Findings },
): Settings {
  const { given, workingDirectory, found } = options
  if (given.get('data-dir')?.text) return settings
  const names = [settings.get('name')!, ...(given.get('name')?.text ? [] : ['n1'])]
  const restored = names
    .map((name) => join(workingDirectory, 'data', name))
    .find((path) => findStore(path, [RESTORED_FILE]) !== undefined)
  const own = join(workingDirectory, settings.get('data-dir')!)
  const hasData = hasMemberData(own)
  if (restored === undefined) {
    if (hasData || settings.get('initial-cluster-state') === 'existing') return settings
    const unnamed = UNNAMED_RESTORES.map((path) => join(workingDirectory, path))
    for (const path of unnamed.filter(isUnstartedRestore)) {
      found.problems.push(
        `--data-dir is not set and ${own} is blank, but a snapshot was restored into ${path}: set --data-dir=${path} to serve it, or --data-dir=${own} to start empty`,
      )
    }
    return settings
  }
  const message = hasData
    ? 'a restored directory is not used, because the default one has data: choose with --data-dir'
    : 'using the directory that a snapshot was restored into, in place of the default'
  found.notices.push({ message, fields: { restored } })
  return hasData ? settings : new Map(settings).set('data-dir', restored)
}

/** Returns the members in --initial-cluster, or none if that is missing or malformed. */
export function listedMembers(settings: Settings): readonly InitialMember[] {
  const parsed = parseExistingCluster(settings.get('initial-cluster') ?? '')
  return parsed.ok ? parsed.value : []
}

function ownEntry(settings: Settings): readonly string[] {
  return listedMembers(settings).find(({ name }) => name === settings.get('name'))?.peerUrls ?? []
}

/** Leaves an invalid URL unchanged, for the member to refuse. */
function canonical(list: string): readonly string[] {
  return splitList(list).map((url) => {
    const parsed = parsePeerUrl(url)
    return parsed.ok ? parsed.value : url
  })
}

/** True if each URL of either list is in the other, perhaps under another name of its host. */
async function areSame(
  { urls, entry }: { readonly urls: readonly string[]; readonly entry: readonly string[] },
  resolve: BootstrapOptions['resolve'],
): Promise<boolean> {
  if (urls.length !== entry.length) return false
  const unmatched = new Set(entry.filter((url) => !urls.includes(url)))
  for (const url of urls.filter((one) => !entry.includes(one))) {
    const others = [...unmatched]
    const results = await Promise.all(others.map((other) => isSamePlace([url, other], resolve)))
    const match = others[results.indexOf(true)]
    if (match === undefined) return false
    unmatched.delete(match)
  }
  return true
}

async function isSamePlace(
  pair: readonly [string, string],
  resolve: BootstrapOptions['resolve'],
): Promise<boolean> {
  const [one, other] = pair.map((url) => /^(https?):\/\/\[?(.*?)\]?:([0-9]+)$/.exec(url))
  if (!one || !other || one[1] !== other[1] || one[3] !== other[3]) return false
  const [these, those] = await Promise.all([resolve(one[2]!), resolve(other[2]!)])
  return these.some((address) => those.includes(address))
}
