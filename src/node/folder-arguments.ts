// Lets every folder operation accept a folder as people type it: by name, as a shell completes it, or by its directory.
import { isAbsolute, resolve } from 'node:path'
import { folderOperations } from '../api/folders.ts'
import type { PeerFolders } from '../api/operations.ts'
import { folderName } from '../core/input/names.ts'
import type { Folders } from '../folders/folders.ts'

type Method = (...args: unknown[]) => unknown

/** Wraps the methods whose first argument is declared as `name`. */
export function withFolderArguments(methods: PeerFolders, needFolders: () => Folders): PeerFolders {
  const wrapped = { ...methods } as unknown as Record<string, Method>
  for (const [key, { positional }] of Object.entries(folderOperations)) {
    if (Object.keys(positional.fields)[0] !== 'name') continue
    const method = wrapped[key]!
    wrapped[key] = (name, ...rest) => method(typeof name === 'string' ? resolveName(name, needFolders) : name, ...rest)
  }
  return wrapped as unknown as PeerFolders
}

function resolveName(text: string, needFolders: () => Folders): string {
  if (!isAbsolute(text)) return folderName(text)
  try {
    return (
      needFolders()
        .all()
        .find(({ options }) => options.path === resolve(text))?.options.name ?? text
    )
  } catch {
    // The peer is offline, which the method reports through its promise or stream.
    return text
  }
}
