// Runs the bundle that tools/bundle.js has built, with V8's code cache from an earlier start. The compile cache of
// Node.js has only the code that is compiled before a module runs. This cache also has the functions that are called
// during startup, which saves a third of the startup time. Plain JavaScript, since it is loaded before everything else.

// An `import` would read every export of these modules, and so load lazy parts that are not needed here.
const { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } = process.getBuiltinModule('node:fs')
const { createRequire } = process.getBuiltinModule('node:module')
const { dirname, join } = process.getBuiltinModule('node:path')
const { pathToFileURL } = process.getBuiltinModule('node:url')
const { cachedDataVersionTag, setFlagsFromString } = process.getBuiltinModule('node:v8')
const { constants, Script } = process.getBuiltinModule('node:vm')
const { crc32 } = process.getBuiltinModule('node:zlib')

const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER

/**
 * Runs the bundle's main part, which loads the other parts when it needs them (see tools/bundle-parts.js). Returns its
 * exports, `fromPart`, and `keepCompiled`, which saves the code compiled so far to files whose names start with
 * `cachePath`.
 */
export function runJoined(filename, cachePath) {
  // Of the flags in src/peer/node/heap.ts, this one can be set now, because it does not invalidate cached code.
  setFlagsFromString('--no-parallel-scavenge')

  const main = compile(filename, cachePath)
  const compiledParts = [main]
  const offersOfParts = new Map()

  const load = (name) => {
    if (name === 'main') return exports
    const part = compileFurther(name, main, cachePath)
    compiledParts.push(part)
    return run(part, fromPart)
  }

  // Returns the export `name` of the module at `path`, or without a name the whole module.
  const fromPart = (part, path, name) => {
    if (!offersOfParts.has(part)) offersOfParts.set(part, load(part).offers())
    const module = offersOfParts.get(part)[path]()
    return name ? module[name] : module
  }

  const keepCompiled = () => {
    for (const part of compiledParts) part.keep()
  }

  const exports = run(main, fromPart)
  return { ...exports, fromPart, keepCompiled }
}

function compileFurther(name, main, cachePath) {
  // V8 rejects code that was cached under other flags, so a command that has changed them needs another file.
  const cacheName = cachedDataVersionTag() === main.flagsTag ? name : `${name}-tuned`
  const part = compile(join(dirname(main.filename), `${name}.js`), cachePath && `${cachePath}-${cacheName}`)
  if (part.buildLine !== main.buildLine) {
    const error = new Error('potluck was upgraded or rebuilt while this command was running: run it again')
    // By this name, src/peer/home/errors.ts knows that it is no bug.
    error.name = 'UpgradedError'
    throw error
  }

  // Not every command calls `keepCompiled` after this.
  process.once('exit', part.keep)
  return part
}

/** `keep` writes the cache, unless it is valid already or V8's flags have changed since the compilation. */
function compile(filename, cachePath) {
  const text = readFileSync(filename)
  const sourceChecksum = crc32(text)
  const cachedData = cachePath && readCache(sourceChecksum, cachePath)
  // esbuild escapes non-ASCII characters, so the file can be decoded as Latin-1, which is faster than UTF-8.
  const script = new Script(text.toString('latin1'), { filename, cachedData, importModuleDynamically })
  const buildLine = text.toString('latin1', text.lastIndexOf('\n', -2) + 1)

  const flagsTag = cachedDataVersionTag()
  let isCached = Boolean(cachedData) && !script.cachedDataRejected
  const keep = () => {
    if (!cachePath || isCached || cachedDataVersionTag() !== flagsTag) return
    isCached = true
    writeCache(script.createCachedData(), { sourceChecksum, cachePath })
  }

  return { filename, script, buildLine, flagsTag, keep }
}

/** A part evaluates to a function that takes the arguments of a CommonJS module, followed by `import.meta`. */
function run({ filename, script }, fromPart) {
  const module = { exports: {} }
  const folder = dirname(filename)
  const url = pathToFileURL(filename).href
  const meta = { url, filename, dirname: folder, resolve: import.meta.resolve, fromPart }
  script.runInThisContext()(module.exports, createRequire(filename), module, filename, folder, meta)
  return module.exports
}

// Returns the cached code if its checksum matches. V8 itself checks only the length of the source, so a cache file that
// a power cut has truncated would crash the process.
function readCache(sourceChecksum, cachePath) {
  try {
    const cacheFile = readFileSync(cachePath)
    const compiled = cacheFile.subarray(checksumBytes)
    return checksumOf(sourceChecksum, compiled).equals(cacheFile.subarray(0, checksumBytes)) ? compiled : undefined
  } catch {
    return undefined
  }
}

function writeCache(compiled, { sourceChecksum, cachePath }) {
  try {
    mkdirSync(dirname(cachePath), { recursive: true, mode: 0o700 })
    writeFileSync(`${cachePath}.new`, checksumOf(sourceChecksum, compiled), { mode: 0o600 })
    appendFileSync(`${cachePath}.new`, compiled)
    renameSync(`${cachePath}.new`, cachePath)
  } catch {
    // Ignore the failure. Without the cache the next start is only slower, and it tries to write the cache again.
  }
}

const checksumBytes = 8

/**
 * Detects only accidental damage, since anyone who can write the cache can write its checksum too. SHA-256 would take a
 * tenth of a command's run time.
 */
function checksumOf(sourceChecksum, compiled) {
  return Buffer.from(Uint32Array.of(sourceChecksum, crc32(compiled)).buffer)
}
