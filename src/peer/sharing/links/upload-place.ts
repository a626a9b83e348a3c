// Chooses the path of a guest's upload. It avoids the names that the folder has, and also those that only this machine's
// directory has. An upload to the path of a file that is not shared yet would conflict with it, and might get its name.
import type { CID } from 'multiformats/cid'
import { FilesError } from '../../../content/files/errors.ts'
import { foldedName } from '../../../content/files/write/names.ts'
import { databaseOf } from '../../../folders/disk/sqlite/journals.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { placeArrival } from '../../ground/folders/naming.ts'
import type { Targets } from '../../ground/folders/targets.ts'

/** A path that the disk cannot inspect counts as taken, and so may all its numbered forms. */
const attemptsMax = 100

interface Upload {
  /** The link's directory. */
  top: readonly string[]
  /** The path below it that the sender has given. */
  names: readonly string[]
  /** Undefined for a directory. */
  cid: CID | undefined
}

interface Place {
  names: string[]
  /** The folder has this file or directory already. */
  exists: boolean
}

/** Throws NAME_INVALID. */
export async function placeUpload(folder: OpenFolder, targets: Targets, upload: Upload): Promise<Place> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const place = await placeInFolder(folder, targets, upload)
    const taken = await takenPrefixOf(folder, targets, place.names, upload.top.length)
    if (!taken) return place

    await targets.reserve(taken)
  }

  throw new FilesError('NAME_INVALID', 'the folder of this link does not take this name')
}

async function placeInFolder({ state }: OpenFolder, targets: Targets, { top, names, cid }: Upload): Promise<Place> {
  const { above, contents } = await targets.directoryBeside(top, cid ? names.slice(0, -1) : names)
  if (!cid) return { names: above, exists: (await state.nodes.shownAt(state.state.top, above)) !== undefined }

  const { name, outcome } = placeArrival(contents, { name: names.at(-1)!, cid: cid.toString() })
  return { names: [...above, name], exists: outcome === 'skipped' }
}

/** The path, or that of a parent deeper than `depth`, if the folder lacks it and it is still not free. */
async function takenPrefixOf(
  folder: OpenFolder,
  targets: Targets,
  names: string[],
  depth: number,
): Promise<string[] | undefined> {
  const { state, disk } = folder

  for (let length = depth + 1; length <= names.length; length++) {
    const prefix = names.slice(0, length)
    if (await state.nodes.shownAt(state.state.top, prefix)) continue

    const isTaken = (await disk.has?.(prefix.join('/'))) || (await isJournalPlace(folder, targets, prefix))
    return isTaken ? prefix : undefined
  }
  return undefined
}

/** A directory `notes.db-wal` would keep SQLite from writing to the database `notes.db` beside it. */
async function isJournalPlace({ disk }: OpenFolder, targets: Targets, names: string[]): Promise<boolean> {
  const name = names.at(-1)!
  if (databaseOf(foldedName(name)) === undefined) return false

  const database = name.slice(0, name.lastIndexOf('-'))
  const { above, contents } = await targets.directory(names.slice(0, -1))
  const listed = contents.find(database)
  if (listed) return listed.type !== 'folder'

  return (await disk.has?.([...above, database].join('/'))) === true
}
