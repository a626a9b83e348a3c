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
 * Returns the bundle's exports and `keepCompiled`, which saves the code compiled so far to the file `cache`, unless
 * that file is valid already.
 */
export function runJoined(filename, cache) {
  const text = readFileSync(filename)
  const source = crc32(text)
  const cachedData = cache && readCache(source, cache)
  // esbuild escapes non-ASCII characters, so the file can be decoded as Latin-1, which is faster than UTF-8.
  const script = new Script(text.toString('latin1'), { filename, cachedData, importModuleDynamically })

  const module = { exports: {} }
  const folder = dirname(filename)
  const meta = { url: pathToFileURL(filename).href, filename, dirname: folder, resolve: import.meta.resolve }
  script.runInThisContext()(module.exports, createRequire(filename), module, filename, folder, meta)

  const isCached = cachedData && !script.cachedDataRejected
  const keepCompiled = () => {
    if (cache && !isCached) writeCache(script.createCachedData(), { source, cache })
  }
  return { ...module.exports, keepCompiled }
}

// Returns the cached code if its checksum matches. V8 itself checks only the length of the source, so a cache file that
// a power cut has truncated would crash the process.
function readCache(source, cache) {
  try {
    const kept = readFileSync(cache)
    const compiled = kept.subarray(checksumBytes)
    return checksumOf(source, compiled).equals(kept.subarray(0, checksumBytes)) ? compiled : undefined
  } catch {
    return undefined
  }
}

function writeCache(compiled, { source, cache }) {
  try {
    mkdirSync(dirname(cache), { recursive: true, mode: 0o700 })
    writeFileSync(`${cache}.new`, checksumOf(source, compiled), { mode: 0o600 })
    appendFileSync(`${cache}.new`, compiled)
    renameSync(`${cache}.new`, cache)
  } catch {
    // Ignore the failure. Without the cache the next start is only slower, and it tries to write the cache again.
  }
}

const checksumBytes = 8

/**
 * Detects only accidental damage, since anyone who can write the cache can write its checksum too. SHA-256 would take a
 * tenth of a command's run time.
 */
function checksumOf(source, compiled) {
  return Buffer.from(Uint32Array.of(source, crc32(compiled)).buffer)
}
