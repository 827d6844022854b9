// Runs a bundle that build.js has made, with the bytecode that warm-up.js or an earlier start has left. Node.js' own
// compile cache keeps only the top level of a file. Plain JavaScript, which needs no compiler.

import { basename, dirname, join } from 'node:path'

// An import runs every getter of a module, and those of node:fs load all its streams.
const fs = process.getBuiltinModule('node:fs')
const { createRequire } = process.getBuiltinModule('node:module')
const { pathToFileURL } = process.getBuiltinModule('node:url')
const { cachedDataVersionTag } = process.getBuiltinModule('node:v8')
const { Script } = process.getBuiltinModule('node:vm')
const { crc32 } = process.getBuiltinModule('node:zlib')

export const MANIFEST = 'manifest.json'
/** By then a member has been elected or follows, and has served. */
const KEEP_AFTER_MS = 2000
const CHECKSUM_BYTES = 4
/** Flags of Node.js for hooks, debuggers and profilers, which want each source as a module of its own. */
const WANTS_SOURCES = /(^|\s)(-r\b|--(import|require|(experimental-)?loader|inspect|\S*prof))/

/**
 * Returns a function that runs an entry of the bundle of a working copy or of the npm package, by its name, and returns its exports.
 * Undefined where the modules have to run one by one.
 */
export function currentBundle(root, { isWorkingCopy, hasFailpoints = false }) {
  if (WANTS_SOURCES.test([...process.execArgv, process.env.NODE_OPTIONS].join(' ')))
    return undefined
  const directory = isWorkingCopy ? workingBundle(root, { hasFailpoints }) : packageBundle(root)
  const entries = currentEntries(root, directory)
  if (entries === undefined) return undefined
  const load = openBundle(root, directory)
  return (name) => load(entries[name])
}

export function packageBundle(root) {
  return join(root, 'dist/bundle')
}

/** Only beside the sources: a shared directory could be tampered with. */
export function workingBundle(root, { hasFailpoints }) {
  return join(root, 'node_modules/.cache', `raftbase-bundle${hasFailpoints ? '-failpoints' : ''}`)
}

/** Differs after every change of the file: no program can set the time of the last change of an inode. */
export function stampOf(path) {
  const stats = fs.statSync(path, { throwIfNoEntry: false })
  return stats === undefined ? 'missing' : `${stats.ino} ${stats.size} ${stats.ctimeMs}`
}

/** The files of the entries by their names. Undefined without a bundle, or if a source has changed since its build. */
export function currentEntries(root, directory) {
  const text = unlessMissing(() => fs.readFileSync(join(directory, MANIFEST), 'utf8'))
  if (text === undefined) return undefined
  const { entries, stamps } = JSON.parse(text)
  return stamps.every(([path, stamp]) => stampOf(`${root}/${path}`) === stamp) ? entries : undefined
}

/**
 * Returns a function that runs a file of the bundle, once, and returns its exports. Bytecode that was missing is kept when `warm`
 * resolves.
 */
export function openBundle(root, directory, warm = afterStart()) {
  const rootUrl = pathToFileURL(join(root, '/'))
  const requirePackage = packagesAt(rootUrl)
  const modules = new Map()
  const uncached = []
  const require = (name) => (name.startsWith('./') ? load(name.slice(2)) : requirePackage(name))

  function load(name) {
    if (modules.has(name)) return modules.get(name).exports
    const filename = join(directory, name)
    const { script, cache } = compile(filename)
    if (script.cachedDataRejected !== false) uncached.push({ ...cache, script })
    const module = { exports: {} }
    modules.set(name, module)
    try {
      script.runInThisContext()(module.exports, require, module, directory, rootUrl)
    } catch (error) {
      modules.delete(name)
      throw error
    }
    return module.exports
  }

  void warm.then(() => uncached.splice(0).forEach(writeBytecode))
  return load
}

function afterStart() {
  return new Promise((resolve) => setTimeout(resolve, KEEP_AFTER_MS).unref())
}

/** The sources import their packages, and know a missing one by the code that `import` gives. */
function packagesAt(url) {
  const require = createRequire(url)
  return (name) => {
    try {
      return require(name)
    } catch (error) {
      if (error.code === 'MODULE_NOT_FOUND') error.code = 'ERR_MODULE_NOT_FOUND'
      throw error
    }
  }
}

/** The file holds a function in ASCII. */
function compile(filename) {
  // V8 takes bytecode only from its own version with the same flags.
  const tag = cachedDataVersionTag()
  const source = readPages(filename)
  const cache = { path: `${filename}.${tag}`, tag, sourceChecksum: crc32(source) }
  const kept = unlessMissing(() => readPages(cache.path)) ?? readAnyBytecode(filename)
  const cachedData = kept && bytecodeIn(kept, cache.sourceChecksum)
  const script = new Script(source.toString('latin1'), { filename, cachedData })
  source.buffer.resize(0)
  kept?.buffer.resize(0)
  return { script, cache }
}

/** The tag also names the processor, and an image is built on another. V8 itself refuses what does not fit. */
function readAnyBytecode(filename) {
  const [directory, name] = [dirname(filename), basename(filename)]
  const found = fs.readdirSync(directory).find((other) => /^(.*)\.\d+$/.exec(other)?.[1] === name)
  return found && unlessMissing(() => readPages(join(directory, found)))
}

/** Into memory that `resize(0)` gives back to the system. The C library would keep that of an ordinary buffer. */
function readPages(path) {
  const fd = fs.openSync(path, 'r')
  try {
    const { size } = fs.fstatSync(fd)
    const bytes = Buffer.from(new ArrayBuffer(size, { maxByteLength: size }), 0, size)
    for (let at = 0; at < size; ) {
      const count = fs.readSync(fd, bytes, at, size - at, at)
      if (count === 0) throw new Error(`${path} was cut while it was read`)
      at += count
    }
    return bytes
  } finally {
    fs.closeSync(fd)
  }
}

/** V8 checks neither the bytecode nor that it is of this source, so a checksum covers both. */
function bytecodeIn(bytes, sourceChecksum) {
  if (bytes.length <= CHECKSUM_BYTES) return undefined
  const bytecode = bytes.subarray(0, bytes.length - CHECKSUM_BYTES)
  const isIntact = crc32(bytecode, sourceChecksum) === bytes.readUInt32LE(bytecode.length)
  return isIntact ? bytecode : undefined
}

function writeBytecode({ path, tag, sourceChecksum, script }) {
  if (tag !== cachedDataVersionTag()) return
  try {
    fs.accessSync(dirname(path), fs.constants.W_OK)
    const bytecode = script.createCachedData()
    const checksum = Buffer.alloc(CHECKSUM_BYTES)
    checksum.writeUInt32LE(crc32(bytecode, sourceChecksum))
    writeAtomically(path, Buffer.concat([bytecode, checksum]))
  } catch (error) {
    // On a disk that is read-only or full the next start compiles again.
    if (error.syscall === undefined) throw error
  }
}

/** A reader finds the whole file or none. Text is flushed first; bytecode has its checksum. */
export function writeAtomically(path, contents) {
  // Embedded members are threads of one process.
  const temporary = `${path}.${process.pid}-${Math.random().toString(36).slice(2)}.tmp`
  try {
    fs.writeFileSync(temporary, contents, { flush: typeof contents === 'string' })
    fs.renameSync(temporary, path)
  } finally {
    fs.rmSync(temporary, { force: true })
  }
}

function unlessMissing(read) {
  try {
    return read()
  } catch (error) {
    // A cache of another user is as good as none.
    if (error.code === 'ENOENT' || error.code === 'EACCES') return undefined
    throw error
  }
}
