// Runs the bundle that tools/bundle.js has built, with V8's code cache from an earlier start. The compile cache of
// Node.js has only the code that is compiled before a module runs. This cache also has the functions that are called
// during startup, which saves a third of the startup time. Plain JavaScript, since it is loaded before everything else.
import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { constants, Script } from 'node:vm'

// An `import` would read every export of the module, and so load the lazy parts that are not needed here.
const { crc32 } = process.getBuiltinModule('node:zlib')

const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER

/**
 * Returns the bundle's exports and `keepCompiled`, which saves the code compiled so far to the file `cachePath`, unless
 * that file is valid already.
 */
export function runJoined(filename, cachePath) {
  const text = readFileSync(filename)
  const sourceChecksum = crc32(text)
  const cachedData = cachePath && readCache(sourceChecksum, cachePath)
  // esbuild escapes non-ASCII characters, so the file can be decoded as Latin-1, which is faster than UTF-8.
  const script = new Script(text.toString('latin1'), { filename, cachedData, importModuleDynamically })

  // The bundle evaluates to a function that takes the arguments of a CommonJS module, followed by `import.meta`.
  const module = { exports: {} }
  const folder = dirname(filename)
  const meta = { url: pathToFileURL(filename).href, filename, dirname: folder, resolve: import.meta.resolve }
  script.runInThisContext()(module.exports, createRequire(filename), module, filename, folder, meta)

  const isCached = cachedData && !script.cachedDataRejected
  const keepCompiled = () => {
    if (cachePath && !isCached) writeCache(script.createCachedData(), { sourceChecksum, cachePath })
  }
  return { ...module.exports, keepCompiled }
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
