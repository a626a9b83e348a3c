// Runs the program that tools/bundle.js has joined into one file, with the code that V8 made of it at an earlier start. The cache of
// Node.js keeps what a module is compiled to before it runs; this one has the functions that a start calls as well, which saves a
// third of it. Plain JavaScript, since it comes before everything else.
import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { constants, Script } from 'node:vm'

// Imported, it has all that it exports read, and loads the half of it that nobody here needs.
const { crc32 } = process.getBuiltinModule('node:zlib')

const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER

/** Gives what the program exports, and `keepCompiled`, which keeps in `cache` what has run until then, unless there is something. */
export function runJoined(filename, cache) {
  const text = readFileSync(filename)
  const source = crc32(text)
  const cachedData = cache && keptOf(source, cache)
  // esbuild escapes what is not ASCII. Read as UTF-8, it would take longer.
  const script = new Script(text.toString('latin1'), { filename, cachedData, importModuleDynamically })
  const [module, folder] = [{ exports: {} }, dirname(filename)]
  const meta = { url: pathToFileURL(filename).href, filename, dirname: folder, resolve: import.meta.resolve }
  script.runInThisContext()(module.exports, createRequire(filename), module, filename, folder, meta)
  const isKept = cachedData && !script.cachedDataRejected
  const keepCompiled = () => cache && !isKept && keep(script.createCachedData(), { source, cache })
  return { ...module.exports, keepCompiled }
}

// V8 compares only the length of the source, and believes the rest: half a file, after a power cut, would end the process.
function keptOf(source, cache) {
  try {
    const kept = readFileSync(cache)
    const compiled = kept.subarray(checksumBytes)
    return checksumOf(source, compiled).equals(kept.subarray(0, checksumBytes)) ? compiled : undefined
  } catch {
    return undefined
  }
}

function keep(compiled, { source, cache }) {
  try {
    mkdirSync(dirname(cache), { recursive: true, mode: 0o700 })
    writeFileSync(`${cache}.new`, checksumOf(source, compiled), { mode: 0o600 })
    appendFileSync(`${cache}.new`, compiled)
    renameSync(`${cache}.new`, cache)
  } catch {
    // The next start takes longer, and tries again.
  }
}

const checksumBytes = 8

/** Against accidents only: whoever can write the cache can write its checksum too. SHA-256 takes a tenth of a command's time. */
function checksumOf(source, compiled) {
  return Buffer.from(Uint32Array.of(source, crc32(compiled)).buffer)
}
