// Limits what a sender decides on a guest's disk: the default name of the target, and the permissions.

import { option } from '../../../../advice/option.ts'
import { platform } from '../../../../base/platform.ts'
import { advise } from '../../../../base/suggestions.ts'
import { FilesError } from '../../../../content/files/errors.ts'
import { type Attributes, futurePath } from '../../../../content/files/system/disk.ts'
import { isWithin, requireEntryName } from '../../../../content/files/write/names.ts'
import { NodeError } from '../../../home/errors.ts'
import type { Home } from '../../../home/home.ts'
import type { Shown } from '../messages.ts'

/**
 * Turns the sender's name into that of one visible entry of the working directory. A name such as `.ssh` would
 * configure the guest's programs. Pure.
 */
export function localNameOf({ name, root }: Pick<Shown, 'name' | 'root'>): string {
  // Replace a leading dot or dash, slashes, control characters, and characters that change the text direction.
  const safeName = name.replace(/^[.-]|[/\\\p{Cc}\p{Bidi_Control}]/gu, '_')

  try {
    requireEntryName(safeName, platform.name)
    return safeName
  } catch {
    return root.toString()
  }
}

/** Nothing becomes writable for all users, and the guest can read its files and change its directories. Pure. */
export function harmless({ mode, mtimeMs }: Attributes, { isFolder }: { isFolder: boolean }): Attributes {
  const requiredBits = isFolder ? 0o700 : 0o400
  return { mode: mode === undefined ? undefined : (mode & 0o775) | requiredBits, mtimeMs }
}

/** The sender could otherwise add settings or followed links there. `target` must be a real path. */
export async function requireApartFromHome(home: Home, target: string): Promise<void> {
  const homePath = await futurePath(home.path)
  if (isWithin(target, homePath) || isWithin(homePath, target))
    throw new NodeError(
      'REQUEST_INVALID',
      advise`'${target}' contains potluck's home directory or is inside it; choose another with ${option('output')}`,
    )
}

export function takenName(path: string): FilesError {
  return new FilesError(
    'TARGET_EXISTS',
    advise`'${path}' exists already, and the sender chose that name; choose this or another path with ${option('output')}`,
  )
}
