// Describes what a link, a ticket or a publication includes, and what it leaves out.
import { join, relative, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import { type Contents, type LeftOut, namedPathsMax, type Paths } from '../../../api/contents.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { contentOf, listDirectory } from '../../../content/files/read/list.ts'
import { readFolder } from '../../../content/files/system/disk.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Ignores } from '../../../folders/ignore/left-out.ts'
import { isHiddenName, isHiddenPath } from './hidden.ts'
import type { LocalRules } from './local-rules.ts'

export function pathsOf(paths: Iterable<string> = []): Paths {
  const sorted = [...new Set(paths)].sort()
  return { count: sorted.length, paths: sorted.slice(0, namedPathsMax) }
}

/** The paths that stay on this machine, relative to what is shared. */
export type Omissions = Record<keyof LeftOut, string[]>

export const noOmissions = (): Omissions => ({ ignored: [], hidden: [], special: [] })

export function leftOutOf({ ignored, hidden, special }: Omissions): LeftOut {
  return { ignored: pathsOf(ignored), hidden: pathsOf(hidden), special: pathsOf(special) }
}

export interface DescribeOptions {
  /** The content has its hidden names, but whoever serves it withholds them. */
  withholdsHidden?: boolean | undefined
}

/** Lists the blocks that really leave. Undefined for content that cannot be listed as files and directories. */
export async function contentsOf(
  reader: BlockReader,
  cid: CID,
  omissions: Omissions,
  { withholdsHidden, signal }: DescribeOptions & Abortable,
): Promise<Contents | undefined> {
  const included = { files: 0, size: 0, hidden: [] as string[], symlinks: [] as string[] }
  const withheld = [...omissions.hidden]
  const hiddenNames = withholdsHidden ? withheld : included.hidden

  try {
    const root = contentOf(unixfsOf(await reader.get(cid, { signal })))
    if (root.type === 'node') return undefined

    const entries =
      root.type === 'directory' ? listDirectory(reader, cid, { recursive: true, signal }) : [{ ...root, name: '' }]
    for await (const { name, type, sizeBytes = 0 } of entries) {
      if (isOutermostHidden(name)) hiddenNames.push(name)
      if (withholdsHidden && isHiddenPath(name)) continue

      if (type === 'symlink') included.symlinks.push(name)
      if (type !== 'file') continue

      included.files++
      included.size += sizeBytes
    }
  } catch (error) {
    if (['DAG_INVALID', 'DAG_TOO_LARGE'].includes(codeOf(error) ?? '')) return undefined
    throw error
  }

  const { files, size, hidden, symlinks } = included
  const leftOut = leftOutOf({ ...omissions, hidden: withheld })
  return { files, size, hidden: pathsOf(hidden), symlinks: pathsOf(symlinks), leftOut }
}

function isOutermostHidden(path: string): boolean {
  const names = path.split('/')
  return names.findIndex(isHiddenName) === names.length - 1
}

/** Finds what stays behind of a local path. `isHidden` tests for the names that stay because they are hidden. */
export async function omissionsIn(
  outgoing: { path: string; isFolder: boolean; enter: LocalRules['enter']; isLeftOut: Ignores },
  { isHidden, signal }: Abortable & { isHidden?: ((name: string) => boolean) | undefined },
): Promise<Omissions> {
  const omissions = noOmissions()
  const relativeOf = (path: string): string => relative(outgoing.path, path).replaceAll(sep, '/')
  const directories = outgoing.isFolder ? [outgoing.path] : []

  // The loop also visits the directories that it adds.
  for (const directory of directories) {
    signal?.throwIfAborted()

    // Whoever reads the files reports an unreadable directory. A shared folder may have one and work all the same.
    const { entries, misnamed } = await readFolder(directory).catch(() => ({ entries: [], misnamed: [] }))
    for (const name of misnamed) omissions.special.push(relativeOf(join(directory, name)))

    await outgoing.enter(directory, entries)
    for (const entry of entries) {
      const path = join(directory, entry.name)
      if (outgoing.isLeftOut(path, entry.isDirectory())) omissions.ignored.push(relativeOf(path))
      else if (isHidden?.(entry.name)) omissions.hidden.push(relativeOf(path))
      else if (entry.isDirectory()) directories.push(path)
      else if (!entry.isFile() && !entry.isSymbolicLink()) omissions.special.push(relativeOf(path))
    }
  }

  return omissions
}
