// Tests with git itself that a member's files are ignored, and that the user's are not.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { ignoreInGit } from '../../../../member/src/server/boot/ignore-data.ts'
import { openCluster } from '../../../../member/src/sdk/index.ts'
import { settingsOf } from '../../sdk/embed/support/embedded.ts'

test.each([
  ['data/n1', ['data/seed.json']],
  ['data', ['data/seed.json']],
  ['.', ['.gitignore', 'data/seed.json']],
])('with the data in %s, git sees only %j', async (path, visible) => {
  const [settings] = await settingsOf(1)
  const cwd = dirname(settings!.dataDir!)
  const git = (...args: string[]): string => execFileSync('git', args, { cwd, encoding: 'utf8' })
  git('init', '--quiet')
  mkdirSync(join(cwd, 'data'))
  writeFileSync(join(cwd, 'data/seed.json'), '{}')
  await using cluster = await openCluster({
    ...settings,
    initialCluster: undefined,
    dataDir: join(cwd, path),
  })
  await cluster.kv.put('a', '1')
  expect(git('ls-files', '--others', '--exclude-standard').trim().split('\n')).toEqual(visible)
})

test("a directory outside a project and a user's .gitignore stay as they are", async () => {
  const directory = dirname((await settingsOf(1))[0]!.dataDir!)
  await ignoreInGit(directory)
  expect(readdirSync(directory)).toEqual([])
  for (const name of ['package.json', '.gitignore']) writeFileSync(join(directory, name), 'own')
  await ignoreInGit(directory)
  expect(readFileSync(join(directory, '.gitignore'), 'utf8')).toBe('own')
})
