// Decides what `add` and `dir put` take of a local path. Added content is stored unencrypted and members can read it,
// so the private folders and ignored files below the path stay out. The path itself is the user's choice.
import { basename, join, relative, resolve, sep } from 'node:path'
import { option } from '../../../advice/option.ts'
import { advise } from '../../../base/suggestions.ts'
import { type Added, type AddOptions, addPath } from '../../../content/files/add/add.ts'
import { ignoring } from '../../../content/files/add/ignore.ts'
import { describe, realPath } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import { isGuestState } from '../../../content/files/write/temporary.ts'
import type { Store } from '../../../content/store/open.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { folderDirectories } from '../../../folders/ignore/ignored-paths.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { LocalRules } from './local-rules.ts'

interface AddedPathOptions extends Omit<AddOptions, 'isIgnored' | 'onListed' | 'except' | 'exceptBlocks'> {
  /** The user has confirmed that a path in a private folder is stored unencrypted. */
  yes?: boolean | undefined
}

/** The paths that stay on this machine, relative to the added one. */
export interface Withheld {
  ignored: string[]
  privateFolders: string[]
}

/** Does not flush the writer. Throws CONFIRMATION_NEEDED, and as `LocalRules` and `addPath` do. */
export async function addLocalPath(
  { home, store, writer }: { home: Home; store: Store; writer: BlockWriter },
  given: string,
  { yes, ...options }: AddedPathOptions,
): Promise<Added & { withheld: Withheld }> {
  const top = await realPath(resolve(given))
  const folders = store.table('folders')
  const privateFolders = folderDirectories(folders).filter(({ isPrivate }) => isPrivate)

  const outer = privateFolders.find(({ path }) => isWithin(top, path))
  if (outer && !yes)
    throw new NodeError(
      'CONFIRMATION_NEEDED',
      advise`'${given}' is in the private folder '${outer.name}', and would be stored unencrypted, where all members can read it; confirm that with ${option('yes')}`,
    )

  const isDirectory = (await describe(top))?.isDirectory()
  const rules = isDirectory ? await LocalRules.above(top, folders) : new LocalRules()
  rules.release(top)

  const privatePaths = new Set(privateFolders.map(({ path }) => path))
  const reasonFor = (path: string, isFolder: boolean): keyof Withheld | undefined => {
    if (privatePaths.has(path)) return 'privateFolders'
    return rules.ignores(path, isFolder) || isGuestState(basename(path)) ? 'ignored' : undefined
  }

  const withheld: Withheld = { ignored: [], privateFolders: [] }
  const withheldPaths = new Set<string>()
  const onListed: AddOptions['onListed'] = async (directory, entries) => {
    await rules.enter(directory, entries)

    for (const entry of entries) {
      const path = join(directory, entry.name)
      const reason = reasonFor(path, entry.isDirectory())
      if (!reason) continue

      const below = relative(top, path).replaceAll(sep, '/')
      withheld[reason].push(below)
      withheldPaths.add(below)
    }
  }

  const matchesGlob = ignoring(options.ignore ?? [])
  const isIgnored = (below: string, isFolder: boolean): boolean =>
    withheldPaths.has(below) || matchesGlob(below, isFolder)
  const exceptBlocks = store.disks.places().map(({ directory }) => directory)

  const added = await addPath({ writer }, given, { ...options, except: home.path, exceptBlocks, onListed, isIgnored })
  return { ...added, withheld }
}
