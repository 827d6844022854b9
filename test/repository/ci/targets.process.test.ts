// GitHub's job for each make target has the tools that the target needs. The needs come from the
// target's recipe, and from the checks for tools in its test files and in the modules that they import.
// The recipes also show that the nightly parts leave no test out.

import { execFileSync } from 'node:child_process'
import { dirname, join, matchesGlob } from 'node:path'
import { expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { listFiles, readText } from '../../support/architecture/repository.ts'
import { ROOT } from '../../support/documents.ts'

/** GitHub's ubuntu-24.04 image has these (actions/runner-images, Ubuntu2404-Readme.md). */
const ON_THE_RUNNER = `cc curl docker go ip jq mvn npm nsenter openssl prlimit python3 script sh
  shellcheck unshare`.split(/\s+/)

/** These checks of test/support ask for something without naming a program. */
const IMPLIED_NEEDS = {
  'canMount(': 'root',
  'canMountSmallDisks(': 'root',
  'run as root': 'root',
  'hasS3Server(': 's3-server',
}

interface Step {
  readonly if?: string
  readonly name?: string
  readonly uses?: string
  readonly run?: string
}

interface Selection {
  readonly name?: string
  readonly include?: readonly string[]
  readonly exclude?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly globalSetup?: readonly string[]
  readonly projects?: readonly { readonly test: Selection }[]
}

// The configuration for kind then leaves out no scenario.
vi.stubEnv('RAFTBASE_TEST_TIER', 'nightly')

const ROWS = JSON.parse(readText('.github/targets.json')) as Record<string, { needs: string }>
const STEPS = parse(readText('.github/workflows/targets.yaml')).jobs.make.steps as readonly Step[]
const TARGETS = make('list-ci', 'list-nightly').trim().split(/\s+/)
const SOURCES = new Map(
  listFiles()
    .filter((path) => /^test\/.*\.ts$/.test(path) && !path.startsWith('test/repository/ci/'))
    .map((path) => [path, readText(path)]),
)

function make(...args: readonly string[]): string {
  // The flags of an outer make, such as TESTS, must not change the recipes.
  const env = { PATH: process.env['PATH'] }
  return execFileSync('make', args, { cwd: ROOT, env, encoding: 'utf8' })
}

function toolsOf({ name = '' }: Step): readonly string[] {
  return /^(?:Install|Run as) (.*)/.exec(name)?.[1]!.split(', ') ?? []
}

function stepsFor(need: string): readonly Step[] {
  return STEPS.filter((step) => step.if === `contains(matrix.needs, '${need}')`)
}

/** Returns the files that `vitest run` selects with these arguments, and its projects' variables. */
async function vitestRun(args: string) {
  const config = /--config (\S+)/.exec(args)?.[1] ?? 'vitest.config.ts'
  const names = Array.from(args.matchAll(/--project (\S+)/g), ([, name]) => name)
  const filters = args.replaceAll(/--(?:config|project) \S+|--\S+/g, '').match(/\S+/g) ?? ['']
  const { test: all } = (await import(join(ROOT, config))).default as { test: Selection }
  const projects = (all.projects?.map((project) => project.test) ?? [all]).filter(
    ({ name }) => names.length === 0 || names.includes(name),
  )
  const files = [...SOURCES.keys()].filter(
    (path) => path.endsWith('.test.ts') && filters.some((filter) => path.includes(filter)),
  )
  const selected = projects.flatMap(({ include = [], exclude = [], globalSetup = [] }) => [
    ...files.filter((path) => matchesAny(path, include) && !matchesAny(path, exclude)),
    ...globalSetup,
  ])
  expect(
    selected.filter((path) => files.includes(path)),
    `vitest run ${args}`,
  ).not.toEqual([])
  return { files: selected, variables: projects.map(({ env = {} }) => env) }
}

function runsOf(recipe: string) {
  const runs = recipe.matchAll(/vitest run([^\n;&|]*)/g)
  return Promise.all(Array.from(runs, ([, args]) => vitestRun(args!)))
}

/** Returns the files that a part runs with the seeds, sizes and limits of the nightly tier. */
async function nightlyFilesOf(part: string): Promise<readonly string[]> {
  const recipe = make('--dry-run', part)
  return (await runsOf(recipe)).flatMap(({ files, variables }) =>
    recipe.includes('RAFTBASE_TEST_TIER=nightly') ||
    variables.every(({ RAFTBASE_TEST_TIER }) => RAFTBASE_TEST_TIER === 'nightly')
      ? files
      : [],
  )
}

function matchesAny(path: string, patterns: readonly string[]): boolean {
  return patterns.some((pattern) => matchesGlob(path, pattern))
}

/** Returns the text of the files and their imports, without exported functions that none calls. */
function codeOf(files: readonly string[]): string {
  const paths = new Set(files)
  for (const path of paths) {
    for (const [, specifier] of SOURCES.get(path)?.matchAll(/from '(\.[^']+)'/g) ?? [])
      paths.add(join(dirname(path), specifier!))
  }
  const code = Array.from(paths, (path) => SOURCES.get(path) ?? '').join('\n')
  return code.replaceAll(/^export function ((?:has|can)\w+)\(.*?^}$/gms, (text, name: string) =>
    code.split(`${name}(`).length > 2 ? text : '',
  )
}

async function needsOf(target: string): Promise<readonly string[]> {
  const recipe = make('--dry-run', target)
  const code = codeOf((await runsOf(recipe)).flatMap(({ files }) => files))
  // The first argument of hasPrograms describes the test.
  const lists =
    /hasPrograms\(\s*(?:'[^']*'|"[^"]*"|\w+),([^)]*)|requireTools\(([^)]*)|TOOLS = (.*)/g
  return [
    ...Array.from(recipe.matchAll(/(?:for tool in|command -v) ([\w -]+)/g), ([, names]) => names!),
    ...Array.from(
      code.matchAll(lists),
      (match) =>
        match
          .slice(1)
          .join('')
          .match(/(?<=')[\w-]+(?=')/g) ?? [],
    ).flat(),
    ...Object.entries(IMPLIED_NEEDS).flatMap(([text, need]) => (code.includes(text) ? [need] : [])),
  ].flatMap((names) => names.trim().split(' '))
}

test('.github/targets.json has a row for each target of CI and of the nightly tier', () => {
  expect(Object.keys(ROWS).toSorted()).toEqual(TARGETS.toSorted())
})

test('each step of the workflow mentions the programs that its name promises', () => {
  for (const step of STEPS.filter(({ name }) => name?.startsWith('Install '))) {
    const body = JSON.stringify({ ...step, name: '', if: '' })
    for (const tool of toolsOf(step)) expect(body).toContain(tool)
  }
})

test('needs are found in recipes, test files, support modules and global setups', async () => {
  expect(await needsOf('lint-workflows')).toEqual(['actionlint', 'shellcheck'])
  expect(await needsOf('test-e2e-kind')).toContain('kind')
  expect(await needsOf('nightly-latency-operator')).toContain('kube-controller-manager')
  expect(await needsOf('test-integration')).toEqual(
    expect.arrayContaining(['kube-apiserver', 's3-server', 'root']),
  )
})

test.each(TARGETS)('the job of %s has every tool that the target needs', async (target) => {
  const wanted = ROWS[target]?.needs.match(/\S+/g) ?? []
  expect(wanted.filter((need) => stepsFor(need).length === 0)).toEqual([])
  const present = new Set([...ON_THE_RUNNER, ...wanted.flatMap(stepsFor).flatMap(toolsOf)])
  expect((await needsOf(target)).filter((tool) => !present.has(tool))).toEqual([])
})

test('exactly one nightly part runs each nightly file, scenario, marked title and limit', async () => {
  const parts = make('list-nightly').trim().split(' ')
  const selected = (await Promise.all(parts.map(nightlyFilesOf))).flat()
  // The parts for other runtimes run the package's marked titles, and the judges have no variants.
  const wanted = [...SOURCES.keys()].filter(
    (path) =>
      /^test\/e2e\/.*\.test\.ts$|\.nightly\.test\.ts$/.test(path) ||
      (/^test\/(?!system\/(package|verify)\/).*\.test\.ts$/.test(path) &&
        /\[nightly\]['"]|IS_NIGHTLY|AtMostNightly/.test(codeOf([path]))),
  )
  expect(wanted).toContain('test/operator/plugin/plugin.process.test.ts')
  expect(wanted.filter((path) => selected.filter((one) => one === path).length !== 1)).toEqual([])
})

test('no test retries, except with RETRIES, which is zero unless etcd itself is tested', () => {
  const retrying = [...SOURCES].filter(([, text]) => /[{,]\s*retry: (?!RETRIES\b|\()/.test(text))
  expect(retrying.map(([path]) => path)).toEqual([])
})
