// Gives a restore the settings that a member would find in its environment and -config file. If the
// two disagreed about the initial cluster, each restored member would become a cluster of its own.

import { resolve } from 'node:path'
import { type GatheredSettings, gatherSettings } from '../../../../../lib/config/config.ts'
import { readTextFile } from '../../../../../lib/config/text-file.ts'
import { isForeignVariable } from '../../../config/foreign-variables.ts'
import { CONFIG_BYTES_MAX } from '../../../config/limits.ts'
import { ENVIRONMENT_PREFIX, MEMBER_SETTINGS } from '../../../config/settings.ts'
import type { Command } from '../command.ts'

/** These settings only lead to the values of the others. */
const INDIRECT: readonly string[] = ['config', 'membership-file', 'peer-url']

/** Flags win, as they do for a member. Returns `gathered` for a command that restores nothing. */
export function withMemberSettings(
  { settings }: Command,
  gathered: GatheredSettings,
): GatheredSettings {
  const missing = settings.filter(
    ({ name, memberSetting }) => memberSetting !== undefined && !gathered.values.has(name),
  )
  const file = gathered.values.get('config')
  // A complete command line also works where the member's files are not mounted or not readable.
  if (file === undefined && missing.every(({ name }) => INDIRECT.includes(name))) return gathered
  const ofMember = gatherSettings({
    settings: MEMBER_SETTINGS,
    unsupported: new Set(),
    argv: file === undefined ? [] : [`${file.field}=${file.text}`],
    environment: process.env,
    environmentPrefix: ENVIRONMENT_PREFIX,
    isForeignVariable,
    fileSetting: 'config',
    fileEpochKey: 'epoch',
    readFile: (path) => readTextFile(resolve(path), CONFIG_BYTES_MAX),
  })
  const values = new Map(gathered.values)
  for (const { name, memberSetting } of missing) {
    const given = ofMember.values.get(memberSetting!)
    if (given !== undefined) values.set(name, given)
  }
  return { ...gathered, values, problems: [...gathered.problems, ...ofMember.problems] }
}
