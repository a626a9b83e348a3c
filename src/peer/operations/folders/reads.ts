// Reads a folder's content by path. A CID only selects among the versions of that file, so a client with access to one
// folder cannot use it to read another. A lookup reads a few map nodes per path level, however large the directories;
// only a version from before a rename takes a search.
import type { CID } from 'multiformats/cid'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { zipOf } from '../../../content/files/read/zip.ts'
import { entriesInHistory } from '../../../folders/bucket/past.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { Directory } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { Item } from '../../../folders/types.ts'
import { findVersion } from '../../../folders/versions/identity.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading, Resolved } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { thumbnailSizeOf } from '../../thumbnails/sizes.ts'
import type { Thumbnails } from '../../thumbnails/thumbnails.ts'

export interface FolderReadsDeps {
  clock: Clock
  operations: Operations
  reading: Reading
  thumbnails: Pick<Thumbnails, 'of'>
  needFolders: () => AllFolders
}

/** The current or an earlier entry at a path. */
export interface Located {
  /** The path's last segment, or the folder's name if the path is empty. */
  name: string
  item: Item
  /** The contents of a directory. */
  below: Directory | undefined
  /** The private folder that contains the entry, if any. Its blocks are read through it. */
  space: Resolved['space']
}

export function folderReads(deps: FolderReadsDeps): Pick<PeerFolders, 'stat' | 'read' | 'thumbnail' | 'zip'> {
  return { stat: statMethod(deps), read: readMethod(deps), thumbnail: thumbnailMethod(deps), zip: zipMethod(deps) }
}

function statMethod({ operations, needFolders }: FolderReadsDeps): PeerFolders['stat'] {
  return (name, file = '', { cid, version, ...options } = {}) =>
    operations.run(options, async (signal) => {
      const { item, below, space, name: entryName } = await locate(needFolders(), { name, file, cid, version }, signal)
      const about = { name: entryName, type: item.type, ...(space && { private: true }) }

      if (item.type !== 'folder') return { ...about, cid: `${item.cid}`, size: item.sizeBytes }
      return { ...about, cid: below?.unixfsRoot.toString() ?? null, size: below?.bytes ?? 0 }
    })
}

function readMethod({ operations, reading, needFolders }: FolderReadsDeps): PeerFolders['read'] {
  return (name, file, { cid, version, offset, length, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      const { item, space } = await locate(needFolders(), { name, file, cid, version }, signal)
      if (item.type !== 'file') throw notAFile(file, item.type)

      // Given `resolved`, `reading.stream` skips its own lookup, and only provides a reader for the blocks.
      const resolved = { root: item.cid, path: [], space }
      yield* reading.stream(name, 'cat', { signal, resolved }, (content, _, signal) =>
        readFile(content, item.cid, { offset, length, signal }),
      )
    })
}

function thumbnailMethod({ operations, thumbnails, needFolders }: FolderReadsDeps): PeerFolders['thumbnail'] {
  return (name, file, { cid, version, size = 'small', ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      const { item, space } = await locate(needFolders(), { name, file, cid, version }, signal)
      if (item.type !== 'file') throw notAFile(file, item.type)

      yield await thumbnails.of({ cid: item.cid, space }, thumbnailSizeOf(size), { signal })
    })
}

function zipMethod({ clock, operations, reading, needFolders }: FolderReadsDeps): PeerFolders['zip'] {
  return (name, file = '', { only, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      const { item, below, space, name: entryName } = await locate(needFolders(), { name, file }, signal)
      if (item.type !== 'folder') throw new FilesError('NOT_DIRECTORY', `'${file}' is a file, not a directory`)
      if (!below?.items) throw new FoldersError('FOLDER_PATH_UNKNOWN', `there are no files in '${entryName}'`)

      const cid = below.unixfsRoot
      const resolved = { root: cid, path: [], space }
      yield* reading.stream(name, 'cat', { signal, resolved }, (content, _, signal) =>
        zipOf(content, { cid }, { name: entryName, only, atMs: clock.nowMs(), signal }),
      )
    })
}

/** The current entry at a path, or its version with this CID or ID. Throws FOLDER_PATH_UNKNOWN, and errors from opening. */
export async function locate(
  folders: AllFolders,
  { name, file, cid, version }: { name: string; file: string; cid?: string | undefined; version?: string | undefined },
  signal: AbortSignal,
): Promise<Located> {
  const names = file.split('/').filter((part) => part !== '' && part !== '.')
  if (cid !== undefined && version !== undefined)
    throw new NodeError('REQUEST_INVALID', 'give either the CID or the ID of a version')

  const isCurrent = cid === undefined && version === undefined
  const find = (folder: OpenFolder): Promise<Found | undefined> => {
    if (version !== undefined) return versionWithId(folder, names, version)
    return cid === undefined ? currentOf(folder, names) : versionOf(folder, names, cid)
  }

  // A version never changes, so one that is known here needs no round trip to the other machines.
  const isKnown = async (folder: OpenFolder) => !isCurrent && (await find(folder).catch(unlessUnknown)) !== undefined
  using handle = await folders.read(name, signal, { isKnown })
  const { folder } = handle

  if (isCurrent) await folder.completeness.require(signal, names)
  const found = await find(folder)
  if (!found) {
    const why = cid === undefined ? `there is no '${file}' in the folder now` : `'${file}' has no such version`
    throw new FoldersError('FOLDER_PATH_UNKNOWN', why)
  }

  const space = folders.private.all().find(({ id }) => id === folder.options.id)
  return { name: names.at(-1) ?? folder.options.name, item: found.item, below: found.below, space }
}

type Found = Pick<Located, 'item' | 'below'>

async function currentOf({ state: { nodes, state } }: OpenFolder, names: string[]): Promise<Found | undefined> {
  if (names.length === 0) return { item: { type: 'folder', mode: 0o755 }, below: state.top }
  return await nodes.shownAt(state.top, names)
}

function unlessUnknown(error: unknown): undefined {
  if (codeOf(error) !== 'FOLDER_PATH_UNKNOWN') throw error
}

async function versionWithId({ state: { nodes, state } }: OpenFolder, names: string[], id: string): Promise<Found> {
  const { entry } = await findVersion({ ...state, nodes }, id, names)
  return { item: entry.item, below: undefined }
}

async function versionOf(folder: OpenFolder, names: string[], cid: string): Promise<Found | undefined> {
  const matches = (other: CID | undefined) => other?.toString() === cid

  // Check the current entry first, because the map does not store a conflict copy under its displayed name.
  const current = await currentOf(folder, names)
  if (current && matches(cidOf(current))) return current

  const { nodes, state } = folder.state
  for await (const { item } of entriesInHistory(nodes, state, names)) {
    if (item.type !== 'folder' && matches(item.cid)) return { item, below: undefined }
  }
  return undefined
}

function cidOf({ item, below }: Found): CID | undefined {
  return item.type === 'folder' ? below?.unixfsRoot : item.cid
}

export function notAFile(file: string, type: 'folder' | 'link'): NodeError {
  const what = type === 'link' ? 'a symbolic link' : 'a directory, which can be downloaded as a ZIP archive'
  return new NodeError('REQUEST_INVALID', `'${file || '/'}' is ${what}`)
}
