// The entry point of the single executable: unpacks the embedded package and runs its launcher.
import { runMain } from 'node:module'
import { homedir, tmpdir } from 'node:os'
import { join, relative, sep } from 'node:path'
import { getAssetKeys, getRawAsset } from 'node:sea'
import { unpack } from './unpack.ts'

/** The version and a hash of the embedded files, defined by build.ts. */
declare const buildId: string

function cacheDirectories(): string[] {
  const fallback = join(tmpdir(), `potluck-exe-${process.getuid?.() ?? 'user'}`)
  try {
    const cache = process.env.XDG_CACHE_HOME || process.env.LOCALAPPDATA || join(homedir(), '.cache')
    return [join(cache, 'potluck/exe'), fallback]
  } catch {
    // The user has no home directory.
    return [fallback]
  }
}

const files = new Map(getAssetKeys().map((path) => [path, new Uint8Array(getRawAsset(path))]))
let directory: string
try {
  directory = unpack(files, cacheDirectories(), buildId)
} catch (error) {
  console.error(`potluck: ${(error as Error).message}`)
  process.exit(1)
}

// The program starts child processes as `execPath [execArgv...] SCRIPT ...`, which must work here as it does with Node.js.
const args = process.argv.slice(2)
while (process.execArgv.includes(args[0] ?? '')) args.shift()
const isScript = args[0]?.startsWith(directory) && files.has(relative(directory, args[0]).replaceAll(sep, '/'))
process.argv = [process.execPath, ...(isScript ? [] : [join(directory, 'src/cli/launch.js')]), ...args]
runMain(process.argv[1])
