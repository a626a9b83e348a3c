// Validates the arguments of folder operations, and lets users identify a folder by its name, by a shell completion
// such as `./photos/`, or by the full path of its directory.
import { existsSync } from 'node:fs'
import { isAbsolute, join, resolve, sep } from 'node:path'
import { folderOperations } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { folderName } from '../../../core/input/names.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { NodeError } from '../../home/errors.ts'

type Method = (...args: unknown[]) => unknown

/** Wraps each method whose first argument is a folder's `name`, so that it accepts all the forms above. */
export function withFolderArguments(methods: PeerFolders, needFolders: () => AllFolders): PeerFolders {
  const wrapped = { ...methods } as unknown as Record<string, Method>
  for (const [key, { positional }] of Object.entries(folderOperations)) {
    const [firstArgument] = Object.keys(positional.fields)
    if (firstArgument !== 'name') continue

    wrapped[key] = withFolderArgument(key, wrapped[key]!, needFolders)
  }

  return wrapped as unknown as PeerFolders
}

function withFolderArgument(operation: string, method: Method, needFolders: () => AllFolders): Method {
  return (typed, ...rest) => {
    if (typeof typed !== 'string') return method(typed, ...rest)

    const folders = openFolders(needFolders)
    const name = typedFolderName(typed, needFolders)
    const root = folders.find((folder) => folder.name === name)?.path

    return method(name, ...withRelativeFile(operation, rest, root))
  }
}

/**
 * Lets some operations identify a file by its full path on disk. `put`, `delete`, `move` and `purge` do not accept one,
 * because a misinterpreted path would make them change the wrong file. `args` are those after the folder's name.
 */
function withRelativeFile(operation: string, args: unknown[], root: string | undefined): unknown[] {
  if (['files', 'versions', 'settle'].includes(operation)) {
    const [file, ...others] = args
    return [relativeFile(file, root), ...others]
  }

  if (operation === 'restore' && args[1]) {
    const options = args[1] as { file?: string }
    return args.with(1, { ...options, file: relativeFile(options.file, root) })
  }

  return args
}

export function typedFolderName(typed: string, needFolders: () => AllFolders): string {
  const folderAtPath = isAbsolute(typed) && openFolders(needFolders).find(({ path }) => path === resolve(typed))
  return folderAtPath ? folderAtPath.name : folderName(typed)
}

function openFolders(needFolders: () => AllFolders): { name: string; path: string | undefined }[] {
  try {
    return needFolders()
      .all()
      .map(({ options }) => options)
  } catch {
    // The peer is offline. Do not throw here, since the wrapped method reports that through its promise or stream.
    return []
  }
}

/** Makes a full path on disk relative to the folder's directory, unless it could also be a path within the folder. */
export function relativeFile(file: unknown, root: string | undefined): unknown {
  if (typeof file !== 'string') return file

  // A folder separates names by `/` on every system.
  const path = file.replaceAll(sep, '/')
  if (!root || !path.startsWith(`${root.replaceAll(sep, '/')}/`)) return path

  // A folder at `/data` may itself contain `data`. `/data/x` could then mean a path within the folder.
  const isAmbiguous = existsSync(join(root, root))
  return isAmbiguous ? path : path.slice(root.length + 1)
}

/** Throws REQUEST_INVALID unless `value` is in `choices`. Library calls bypass the validation of the HTTP API. */
export function requireChoice(argument: string, value: string, choices: readonly string[]): void {
  if (!choices.includes(value))
    throw new NodeError('REQUEST_INVALID', `${argument} must be one of: ${choices.join(', ')}`)
}

/** Throws REQUEST_INVALID. */
export function requireFlag(argument: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean')
    throw new NodeError('REQUEST_INVALID', `${argument} must be true or false`)
}

/** Throws REQUEST_INVALID. */
export function requireCount(argument: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new NodeError('REQUEST_INVALID', `${argument} must be a whole number, 0 or more`)
}

/** Also accepts what converts to a number, such as a Date. Throws REQUEST_INVALID. */
export function requireTime(argument: string, value: unknown, latestMs = Number.POSITIVE_INFINITY): void {
  const isPresent = Boolean(value) || value === 0
  if (isPresent && Number(value) <= latestMs) return

  throw new NodeError('REQUEST_INVALID', `${argument} must be a time in milliseconds since 1970`)
}

/** Throws REQUEST_INVALID unless exactly one of a time and a snapshot is given. With a snapshot, time 0 is ignored. */
export function requireTimeOrSnapshot(argument: string, value: unknown, snapshot: unknown): void {
  if (snapshot === undefined) requireTime(argument, value)
  else if (value || typeof snapshot !== 'string')
    throw new NodeError('REQUEST_INVALID', `give either ${argument} or the label of a snapshot`)
}
