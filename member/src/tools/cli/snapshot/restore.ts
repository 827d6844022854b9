// `raftbase snapshot restore`.

import { resolve } from 'node:path'
import { DEFAULT_TOKEN, describeInitialCluster } from '../../../../../lib/contracts/identity.ts'
import {
  MEMBERSHIP_BYTES_MAX,
  parseMembership,
} from '../../../../../lib/contracts/membership-file.ts'
import { readTextFile, UnreadableFile } from '../../../../../lib/config/text-file.ts'
import type { Parsed } from '../../../../../lib/config/typed-text.ts'
import {
  isMembersOwn,
  restoreDirectory,
  type RestoredMember,
} from '../../../store/node/snapshots/restore.ts'
import { isWildcard, parsePeerUrl, parsePeerListenUrl } from '../../../config/address.ts'
import { etcdVariables } from '../../../config/etcd-variables.ts'
import { parseLocalPath } from '../../../server/backup/location.ts'
import type { RestoreTarget } from '../../../server/backup/restore.ts'
import { withLayout } from '../../../server/boot/data-layout.ts'
import { diskCapacityOf } from '../../../server/boot/disk-space.ts'
import { findStore } from '../../../server/boot/etcd-data.ts'
import {
  listOf,
  literalDataDir,
  parseInitialCluster,
  parseName,
  parseToken,
} from '../../../config/setting-values.ts'
import { DiskFileSystem } from '../../../store/wal/disk.ts'
import type { Printed } from '../client/command.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { isInInstance } from '../ignored-variables.ts'
import { type FileRequest, readFileRequest, runLocalCommand } from '../local-command.ts'
import { withLocalSnapshot } from '../../../server/backup/local-snapshot.ts'
import { shellWord } from '../output/shell-word.ts'
import { renderPairs } from '../output/table.ts'
import { readRaise } from './raise.ts'

const ADVERTISED = 'initial-advertise-peer-urls'
/** A restore with none of these settings may be meant for a program that embeds the store. */
const SERVER_SETTINGS = [
  'initial-cluster',
  'initial-cluster-token',
  'membership-file',
  'config',
  'peer-url',
  ADVERTISED,
]

type RestoreRequest = RestoreTarget & FileRequest

/** Returns the exit code. */
export function runRestore(command: Command, argv: readonly string[]): Promise<number> {
  return runLocalCommand({
    command,
    argv,
    read: (flags) => ({ request: readRestoreRequest(flags), flags }),
    run: ({ request, flags }) => restore(request, flags),
  })
}

export function readRestoreRequest(flags: CommandFlags): RestoreRequest {
  return { ...readRestoreTarget(flags), ...readFileRequest(flags) }
}

/** The sources and defaults are a member's own, so the same settings start what was restored. */
export function readRestoreTarget(flags: CommandFlags): RestoreTarget {
  const name = flags.read('name', 'n1', parseName)
  const peerUrls = readPeerUrls(flags)
  const listed = readMembershipFile(flags)
  const alone = [{ name, peerUrls }]
  const members = flags.read('initial-cluster', listed?.members ?? alone, parseInitialCluster)
  checkMembers(flags, { name, peerUrls, members })
  for (const { field, meant } of etcdVariables(process.env, (one) => !lacks(flags, one))) {
    flags.warn(`${field}: ignored, because it is a variable of etcd: set ${meant} instead`)
  }
  return {
    directory: readDataDir(flags, name),
    name,
    token: flags.read('initial-cluster-token', listed?.token ?? DEFAULT_TOKEN, parseToken),
    members,
    ...readRaise(flags, members.length),
    ifBlank: flags.isGiven('if-blank'),
  }
}

/** True if the restore would read this setting of a member, and no source has it. */
function lacks(flags: CommandFlags, name: string): boolean {
  const setting = flags.settings.find(({ memberSetting }) => memberSetting === name)
  return setting !== undefined && !flags.isGiven(setting.name)
}

function readDataDir(flags: CommandFlags, name: string): string {
  return (
    literalDataDir(flags.given('data-dir')?.typed, process.cwd()) ??
    flags.read('data-dir', resolve('data', name), (text) => parseLocalPath(text, process.cwd()))
  )
}

/** A member advertises the URLs that it listens on, unless it is given others. */
function readPeerUrls(flags: CommandFlags): readonly string[] {
  const fallback = ['http://127.0.0.1:2380']
  if (flags.isGiven(ADVERTISED)) return flags.read(ADVERTISED, fallback, listOf(parsePeerUrl))
  const parse = (text: string): Parsed<string> => {
    const parsed = parsePeerListenUrl(text)
    if (!parsed.ok) return parsed
    if (!isWildcard(parsed.value.host)) return { ok: true, value: parsed.value.url }
    return { ok: false, reason: `listens on every address, so -${ADVERTISED} is required` }
  }
  return flags.read('peer-url', fallback, listOf(parse))
}

function readMembershipFile(
  flags: CommandFlags,
): Pick<RestoreTarget, 'members' | 'token'> | undefined {
  return flags.read<ReturnType<typeof readMembershipFile>>('membership-file', undefined, (path) => {
    try {
      const parsed = parseMembership(readTextFile(resolve(path), MEMBERSHIP_BYTES_MAX))
      if (!parsed.ok) return { ok: false, reason: parsed.problems.join('; ') }
      const { initialCluster, token } = parsed.document
      const members = parseInitialCluster(initialCluster)
      return members.ok ? { ok: true, value: { members: members.value, token } } : members
    } catch (error) {
      if (error instanceof UnreadableFile) return { ok: false, reason: error.message }
      throw error
    }
  })
}

/** Validates the initial cluster as a member does at startup. */
function checkMembers(
  flags: CommandFlags,
  options: Pick<RestoreRequest, 'name' | 'members'> & { readonly peerUrls: readonly string[] },
): void {
  const { name, members, peerUrls } = options
  const own = members.find((member) => member.name === name)
  const [list = '-initial-cluster'] = flags.fieldsOf(['initial-cluster', 'membership-file'])
  if (own === undefined) {
    const names = members.map((member) => member.name).join(', ')
    const reason = `couldn't find local name "${name}" in the initial cluster configuration, which has ${names}: give one of them as -name, or give the new cluster's -initial-cluster`
    flags.refuse({ field: list, reason })
  } else if (own.peerUrls.toSorted().join(',') !== peerUrls.toSorted().join(',')) {
    const given = peerUrls.join(',')
    const reason = `is ${given} but ${list} has ${name}=${own.peerUrls.join(',')}`
    const [field = `-${ADVERTISED}`] = flags.fieldsOf([ADVERTISED, 'peer-url'])
    flags.refuse({ field, reason })
  }
}

/** With `nests`, the data goes below `member`, where scripts for etcd expect it. */
export function restoreFile(
  request: RestoreRequest & { readonly nests?: boolean },
): Promise<RestoredMember> {
  return withLayout(request, (beforeComplete) =>
    restoreDirectory({
      ...request,
      beforeComplete,
      fs: new DiskFileSystem(),
      // If the free space is unknown, the restore proceeds. One that runs out of space leaves
      // nothing behind.
      freeBytes: async () => (await diskCapacityOf(request.directory))?.freeBytes,
      load: () => withLocalSnapshot(request.file, request, (loaded) => loaded),
    }),
  )
}

async function restore(request: RestoreRequest, flags: CommandFlags): Promise<Printed> {
  const { directory, name, token } = request
  const fs = new DiskFileSystem()
  const store = findStore(directory) ?? directory
  if (request.ifBlank && (await isMembersOwn({ fs, directory: store, name, token }))) {
    const text = `${directory} has data of ${name} already: left as it is\n`
    return { json: { dataDir: directory, name, restored: false }, text }
  }
  const restored = await restoreFile(request)
  const { identity, source, revision } = restored
  const json = {
    dataDir: directory,
    name,
    restored: true,
    memberId: identity.memberId,
    clusterId: identity.clusterId,
    initialCluster: identity.initialCluster,
    token,
    revision,
    source: { file: request.file, ...source },
  }
  return { json, text: describe(request, restored) + describeStart(flags, request) }
}

function describe(request: RestoreRequest, { identity, source, revision }: RestoredMember): string {
  const { directory, name, file } = request
  return renderPairs([
    ['DATA DIRECTORY', directory],
    ['MEMBER', `${name} ${identity.memberId}`],
    ['CLUSTER', identity.clusterId],
    ['REVISION', String(revision)],
    ['KEYS', String(source.keyCount)],
    ['FROM', `${file}, of cluster ${source.clusterId} at revision ${source.revision}`],
  ])
}

/** Says how to start the restored member. */
export function describeStart(flags: CommandFlags, target: RestoreTarget): string {
  const { directory, name, token, members } = target
  const library = `Start one instance with RAFTBASE_DATA_DIR=${shellWord(directory)}, and then any others with empty data directories.\n`
  if (isInInstance(process.env) && members.length === 1) return library
  const { peerUrls } = members.find((member) => member.name === name)!
  // A member can advertise a host name, but cannot listen on one.
  const canListen = peerUrls.every((url) => parsePeerListenUrl(url).ok)
  // The flag would override the listen address in the file, which may be a wildcard.
  const isInFile =
    flags.given('peer-url')?.source === 'file' && flags.given(ADVERTISED)?.source !== 'flag'
  const fileFlag = (setting: string): string | undefined => {
    const path = flags.given(setting)?.text
    return path === undefined ? undefined : `-${setting} ${shellWord(resolve(path))}`
  }
  const words = [
    fileFlag('config'),
    `-name ${name} -data-dir ${shellWord(directory)}`,
    canListen && !isInFile ? `-peer-url ${shellWord(peerUrls.join(','))}` : undefined,
    // A member refuses the -initial flags beside a membership file.
    fileFlag('membership-file') ??
      `-initial-cluster-token ${shellWord(token)} -initial-cluster ${shellWord(describeInitialCluster(members))}`,
  ]
  const server = `Start it with: raftbase ${words.filter((word) => word !== undefined).join(' ')}\n`
  if (SERVER_SETTINGS.some((setting) => flags.isGiven(setting))) return server
  return `If your program calls openCluster():\n  ${library}If you run raftbase as a server:\n  ${server}`
}
