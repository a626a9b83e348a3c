// Builds the command that a service runs, from paths that survive upgrades where possible. `process.execPath` has its
// symbolic links resolved, so it often names a versioned directory that the next upgrade of Node.js removes. Pure.
import { basename, delimiter, isAbsolute, join } from 'node:path'
import { heapFlags } from '../node/heap.ts'

export interface Invocation {
  execPath: string
  script: string
  isSingleExecutable: boolean
  /** The value of PATH. */
  searchPath: string
  /** Undefined if there is no such file. */
  realPath(path: string): string | undefined
}

export interface ServiceCommand {
  command: string[]
  /** A path in `command` that an upgrade may remove, if no stable alternative was found. */
  versionedPath: string | undefined
}

/** A path with a version number, or with the revision of a snap. */
const versionedPathPattern = /\d+\.\d+\.\d+|^\/snap\/[^/]+\/\d+\//
/** Links that belong to one shell session or one project. */
const temporaryPathPattern = /fnm_multishells|node_modules[\\/]\.bin|^\/(tmp|run\/user|var\/folders)\//

export function serviceCommand(invocation: Invocation): ServiceCommand {
  const { execPath, script, isSingleExecutable } = invocation
  // The single executable already contains the script and its flags.
  if (isSingleExecutable) return { command: [execPath], versionedPath: undefined }

  const node = stablePath(execPath, invocation)
  const program = stablePath(script, invocation)
  const versionedPath = [node, program].find((path) => versionedPathPattern.test(path))
  return { command: [node, ...heapFlags, program], versionedPath }
}

function stablePath(path: string, { searchPath, realPath }: Invocation): string {
  const real = realPath(path) ?? path
  // Homebrew and snap keep a link to the current version: `opt/NAME` for `Cellar/NAME/VERSION`, and `current`.
  const inPackageManager = real
    .replace(/\/Cellar\/([^/]+)\/[^/]+\//, '/opt/$1/')
    .replace(/^(\/snap\/[^/]+)\/\d+\//, '$1/current/')
  const inSearchPath = searchPath.split(delimiter).map((directory) => join(directory, basename(path)))
  const candidates = [path, inPackageManager, ...inSearchPath]

  const isStable = (candidate: string): boolean =>
    isAbsolute(candidate) && !versionedPathPattern.test(candidate) && !temporaryPathPattern.test(candidate)
  return candidates.find((candidate) => isStable(candidate) && realPath(candidate) === real) ?? real
}
