// Applies takedowns to one file of a folder that a stranger reads by its path, as with a presigned URL.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { Ref } from '../../core/ref.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { followMovesIn } from '../ground/folders/denied-moves.ts'
import type { Reading } from '../ground/reading/reading.ts'

/** Throws CONTENT_DENIED. The result repeats the cheap checks with the rules of that moment. */
export async function requireServedFile(
  reading: Pick<Reading, 'takedowns' | 'run'>,
  folder: OpenFolder,
  { key, cid }: { key: string; cid: CID },
  { signal }: Abortable,
): Promise<() => void> {
  const takedowns = await reading.takedowns({ signal })
  if (!takedowns) return () => {}

  const { guard, rules } = takedowns
  const { name } = folder.options
  const names = key.split('/').filter(Boolean)
  const root = folder.state.state.top?.unixfsRoot
  await followMovesIn(reading, takedowns, folder, { signal })
  const way = root && !rules.isEmpty ? await wayTo(reading, folder, { root, path: names }, { signal }) : []

  const check = (): void => {
    guard.requireBlock(cid)
    guard.requireGiven({ ref: name, source: { name, folderIds: folder.ids } }, names)
    if (root) guard.requireRef({ root, path: names })
    guard.requireWay(way, names)
  }

  check()
  await guard.requireTree(cid, [], { signal })
  return check
}

/** Empty for a key that is no path of the folder, such as that of an earlier version. */
async function wayTo(reading: Pick<Reading, 'run'>, folder: OpenFolder, ref: Ref, options: Abortable): Promise<CID[]> {
  // No rule can name a private folder's directories.
  if (folder.isPrivate) return []

  try {
    const read = { ...options, resolved: ref }
    return (await reading.run(folder.options.name, 'ls', read, (content) => resolvePath(content, ref, options))).way
  } catch (error) {
    if (codeOf(error) !== 'PATH_NOT_FOUND') throw error
    return []
  }
}
