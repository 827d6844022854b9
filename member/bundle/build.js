// Bundles the command line with Fastify and pino into a few files, which load.js runs: a member that finds, reads and links 500
// modules needs twice as long to start. Names and layout of the code stay, so stack traces are readable.
// Plain JavaScript, as load.js has to be.
//
//   node member/bundle/build.js            brings the bundles of a working copy up to date, without failpoints and with them
//   node member/bundle/build.js --package  bundles the compiled sources in dist/, for the npm package
//   node member/bundle/build.js FOLDER     bundles the compiled sources there, for the image

import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { join, relative, resolve } from 'node:path'
import { activateFailpoints } from '../../lib/failpoints.ts'
import {
  currentEntries,
  MANIFEST,
  packageBundle,
  stampOf,
  workingBundle,
  writeAtomically,
} from './load.js'

const ROOT = join(import.meta.dirname, '../..')
/** What few members use stays in node_modules. Fastify's compilers and `inject` are never loaded. */
const EXTERNAL = [
  /^@aws-sdk\//,
  /^@fastify\/(ajv|fast-json-stringify)-compiler$/,
  /^(light-my-request|typebox|yaml)$/,
]
/**
 * What a package imports only to write to files and threads, or to make a server. We bring the destination of the log and the server,
 * and these imports would load much of Node.js.
 */
const UNUSED_BY = {
  pino: ['sonic-boom', 'worker_threads', './transport', './lib/transport', './lib/caller'],
  fastify: ['node:https', 'node:http2'],
}
const UNUSED = '\0unused'
/** A change of these outdates a bundle, as one of its sources does. */
const TOOLS = ['member/bundle/build.js', 'member/bundle/load.js', 'lib/failpoints.ts']

/**
 * `root` is the folder above `member/`. Below it lie the `entries`, by the names under which they are loaded, and the `tools`.
 * Where sources `canChange`, the manifest says how they were.
 * Processes may run from `directory` meanwhile, and others may build into it: names follow contents, and the manifest is last.
 */
export async function buildBundle(options) {
  const { root, directory, tools = [] } = options
  const sources = new Map(tools.map((path) => [path, readFileSync(join(root, path), 'utf8')]))
  const { rolldown } = await import('rolldown')
  const build = await rolldown({
    input: options.entries,
    cwd: root,
    platform: 'node',
    external: [...EXTERNAL, ...(options.external ?? [])],
    tsconfig: false,
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    preserveEntrySignatures: 'allow-extension',
    transform: { define: { 'import.meta.main': 'false' } },
    plugins: [leaveOutUnused(), readSources(options, sources)],
  })
  const { output } = await build.generate({
    format: 'cjs',
    strict: true,
    postBanner: '(function (exports, require, module, __dirname, rootUrl) {',
    postFooter: '})',
    dir: root,
    sourcemap: 'hidden',
    sourcemapExcludeSources: true,
    comments: false,
    dynamicImportInCjs: false,
    entryFileNames: '[name]-[hash].cjs',
    chunkFileNames: '[name]-[hash].cjs',
    // Each takes along what it imports. The first runs before V8 has its flags, and most commands do without the last.
    codeSplitting: {
      groups: [
        { name: 'main', test: /(member\/src\/main|lib\/failpoints)\.[jt]s$/, priority: 3 },
        { name: 'common', test: /member\/src\/config\.[jt]s$/, priority: 2 },
        { name: 'member', test: /member\/src\/(server|cli\/member)\.[jt]s$/, priority: 1 },
      ],
    },
  })
  await build.close()
  mkdirSync(directory, { recursive: true })
  const entries = {}
  for (const chunk of output.filter((file) => file.type === 'chunk')) {
    writeAtomically(join(directory, chunk.fileName), toAscii(chunk.code))
    writeAtomically(join(directory, `${chunk.fileName}.lines`), JSON.stringify(lineTableOf(chunk)))
    if (chunk.isEntry) entries[chunk.name] = chunk.fileName
  }
  const watched = options.canChange ? [...sources] : []
  const stamps = watched.map(([path, text]) => [path, stampIfSame(join(root, path), text)])
  writeAtomically(join(directory, MANIFEST), JSON.stringify({ entries, stamps }))
  removeOld(directory, new Set(output.map(({ fileName }) => fileName)))
}

function leaveOutUnused() {
  return {
    name: 'unused',
    resolveId(name, importer = '') {
      const owner = /.*\/node_modules\/(pino|fastify)\//.exec(importer)?.[1]
      return UNUSED_BY[owner]?.includes(name) ? UNUSED : null
    },
    load: (id) => (id === UNUSED ? 'module.exports = function () {}' : null),
  }
}

/** Keeps in `sources` what it has read. Each of our modules keeps its own `import.meta.url`, to find files beside it. */
function readSources({ root, hasFailpoints }, sources) {
  return {
    name: 'sources',
    load(id) {
      if (!existsSync(id)) return null
      const path = relative(root, id)
      const text = readFileSync(id, 'utf8')
      sources.set(path, text)
      if (path.includes('node_modules/')) return text
      const url = `new URL(${JSON.stringify(path)}, rootUrl).href`
      return (hasFailpoints ? activateFailpoints(text) : text).replaceAll('import.meta.url', url)
    },
  }
}

/** A file that was edited during the build gets a stamp that no file has. */
function stampIfSame(path, text) {
  const stamp = stampOf(path)
  return readFileSync(path, 'utf8') === text ? stamp : 'edited'
}

/** For etcd-command/source-place.ts. A source map says the same, and takes a tenth of a second to read. */
function lineTableOf({ code, map }) {
  const table = { files: map?.sources ?? [], fileOfLine: [], lines: [] }
  if (table.files.length === 0) return table
  const sourceMap = new SourceMap(JSON.parse(map.toString()))
  const positions = new Map(table.files.map((file, position) => [file, position]))
  for (const [index, line] of code.split('\n').entries()) {
    const entry = sourceMap.findEntry(index, Math.max(0, line.search(/\S/)))
    table.fileOfLine.push(positions.get(entry.originalSource) ?? -1)
    table.lines.push((entry.originalLine ?? 0) + 1)
  }
  return table
}

/** V8 keeps the source, in two bytes a character if one of them is not ASCII. */
function toAscii(code) {
  return code.replaceAll(/[\u0080-\uffff]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  })
}

const KEEP_MS = 24 * 60 * 60 * 1000

/** A process that runs an earlier bundle may still load a part of it, so those stay for a day after their last build. */
function removeOld(directory, current) {
  for (const name of readdirSync(directory)) {
    if (name === MANIFEST || current.has(name.replace(/(?<=\.cjs)\..*/, ''))) continue
    const path = join(directory, name)
    const writtenMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (writtenMs < Date.now() - KEEP_MS) rmSync(path, { force: true })
  }
}

/** Costs a few milliseconds where nothing has changed. */
export async function updateWorkingBundles() {
  for (const hasFailpoints of [false, true]) {
    const directory = workingBundle(ROOT, { hasFailpoints })
    if (currentEntries(ROOT, directory) !== undefined) continue
    const second = hasFailpoints
      ? { failpoints: 'lib/failpoints.ts' }
      : { thread: 'member/src/embed/thread.ts' }
    const entries = { main: 'member/src/main.ts', ...second }
    await buildBundle({
      root: ROOT,
      directory,
      entries,
      hasFailpoints,
      tools: TOOLS,
      canChange: true,
    })
    warmUp(directory)
  }
}

/** Without it the first member compiles what it needs, and keeps that. No setting of the caller reaches its members. */
function warmUp(directory) {
  const argv = [join(import.meta.dirname, 'warm-up.js'), ROOT, directory]
  const env = { TMPDIR: process.env.TMPDIR }
  const { status, stderr } = spawnSync(process.execPath, argv, { env, encoding: 'utf8' })
  if (status === 0) return
  const lastLines = (stderr ?? '').trim().split('\n').slice(-3).join('\n')
  process.stderr.write(
    `${lastLines}\nraftbase: the bundle has no bytecode until a member has run\n`,
  )
}

function bundleCompiled(root) {
  const entries = { main: 'member/src/main.js' }
  return buildBundle({ root, directory: join(root, 'bundle'), entries })
}

/** npm installs and updates its dependencies, so they stay outside. It has no bytecode: its Node.js is not known yet. */
function bundlePackage() {
  const entries = { main: 'dist/member/src/main.js', thread: 'dist/member/src/embed/thread.js' }
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const external = Object.keys(dependencies)
  return buildBundle({ root: ROOT, directory: packageBundle(ROOT), entries, external })
}

if (import.meta.main) {
  const [target] = process.argv.slice(2)
  if (target === undefined) await updateWorkingBundles()
  else await (target === '--package' ? bundlePackage() : bundleCompiled(resolve(target)))
}
