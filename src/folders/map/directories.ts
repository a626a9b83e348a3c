// Directories of a folder's map: each has the tree of its names, and beside it the UnixFS directory that everybody can read, with
// sums over all that is below. Changing some names writes what is new of both, and nothing else.
import type { CID } from 'multiformats/cid'
import { limits } from '../../core/limits.ts'
import { changeHamt } from '../../files/unixfs/change-hamt.ts'
import { type PackedLink, packed } from '../../files/unixfs/dag-pb.ts'
import { directoryBlocks } from '../../files/unixfs/directory.ts'
import { defaultProfile as profile } from '../../files/unixfs/profiles.ts'
import type { Part } from '../../files/unixfs/unixfs.ts'
import type { Nodes, RowChanges } from './nodes.ts'
import { oddIn, type Shown, shownIn } from './shown.ts'
import type { Directory, Row } from './types.ts'

export interface DirectoriesDeps {
  nodes: Nodes
}

type Rows = readonly (readonly [name: string, row: Row])[]

/** The directory after some of its names have changed; undefined when nothing is known of any. */
export async function changeDirectory(
  deps: DirectoriesDeps,
  directory: Directory | undefined,
  changes: RowChanges,
): Promise<Directory | undefined> {
  if (changes.size === 0) return directory
  const names = await deps.nodes.change(directory?.names, changes)
  if (!names) return undefined
  const inPlace = directory && (await describedAfter(deps, directory, names, changes))
  return inPlace ?? (await described(deps, names))
}

async function described({ nodes }: DirectoriesDeps, names: CID): Promise<Directory> {
  const rows = await nodes.rows(names)
  const shown = shownIn(rows)
  const links = []
  for (const one of shown) links.push(await linkTo(nodes, one))
  const { cid: picture, tsize: pictureBytes } = await putDirectory(nodes, links)
  return { names, picture, pictureBytes, ...sumsOf(shown), odd: oddIn(shown), ...timesOf(rows) }
}

/** The same from what it was before, for a large directory. Undefined where that does not tell enough. */
async function describedAfter(
  { nodes }: DirectoriesDeps,
  directory: Directory,
  names: CID,
  changes: RowChanges,
): Promise<Directory | undefined> {
  // Where names are not shown as they are, any may have to do with any other.
  if (directory.odd > 0 || directory.bytes === Number.MAX_SAFE_INTEGER) return undefined
  if ((await nodes.count(names)) < limits.folderRebuiltMost) return undefined
  const before = [...(await nodes.rowsOf(directory.names, changes.keys()))]
  const now = Array.from(changes).filter((change): change is [string, Row] => change[1] !== undefined)
  const [gone, come] = [shownIn(before), shownIn(now)]
  const times = timesAfter(directory, timesOf(before), timesOf(now))
  if (oddIn(come) > 0 || !times) return undefined
  const links = new Map<string, PackedLink | undefined>(gone.map(({ name }) => [name, undefined]))
  for (const one of come) links.set(one.name, await linkTo(nodes, one))
  // A block of it may have rotted, or be lost: then it is made anew.
  const changing = changeHamt({ profile, reader: nodes, writer: nodes }, directory.picture, links)
  const picture = await changing.catch(() => undefined)
  if (!picture) return undefined
  const sums = sumsOf(come, sumsOf(gone, directory, -1))
  return { names, picture: picture.cid, pictureBytes: picture.tsize, ...sums, odd: 0, ...times }
}

async function linkTo(nodes: Nodes, { name, item, below }: Shown): Promise<PackedLink> {
  if (item.type !== 'folder') return packed({ name, cid: item.cid, tsize: item.dagBytes })
  if (below) return packed({ name, cid: below.picture, tsize: below.pictureBytes })
  const { cid, tsize } = await putDirectory(nodes, [])
  return packed({ name, cid, tsize })
}

async function putDirectory(nodes: Nodes, links: PackedLink[]): Promise<Part> {
  const blocks = directoryBlocks(profile, links)
  let next = blocks.next()
  for (; !next.done; next = blocks.next()) await nodes.put(next.value)
  return next.value
}

type Sums = Pick<Directory, 'items' | 'files' | 'bytes' | 'copies'>

/** What is shown, added to sums; `sign` -1: taken off them. */
function sumsOf(shown: readonly Shown[], to: Sums = { items: 0, files: 0, bytes: 0, copies: 0 }, sign = 1): Sums {
  let { items, files, bytes, copies } = to
  for (const { item, below, isCopy } of shown) {
    const isFolder = item.type === 'folder'
    items += sign * (1 + (below?.items ?? 0))
    files += sign * ((isFolder ? 0 : 1) + (below?.files ?? 0))
    // Others may claim any size, and a sum that is no whole number could not be read again.
    bytes = Math.min(bytes + sign * ((isFolder ? 0 : item.sizeBytes) + (below?.bytes ?? 0)), Number.MAX_SAFE_INTEGER)
    copies += sign * ((isCopy ? 1 : 0) + (below?.copies ?? 0))
  }
  return { items, files, bytes, copies }
}

type Times = Pick<Directory, 'oldestMs' | 'latestMs'>

function timesOf(rows: Rows): Times {
  let [oldestMs, latestMs] = [Number.POSITIVE_INFINITY, 0]
  for (const [, { live, past, below }] of rows) {
    oldestMs = Math.min(oldestMs, past.at(-1)?.untilMs ?? oldestMs, below?.oldestMs ?? oldestMs)
    latestMs = Math.max(latestMs, past[0]?.untilMs ?? 0, below?.latestMs ?? 0, ...live.map(({ atMs }) => atMs))
  }
  return { oldestMs: Number.isFinite(oldestMs) ? oldestMs : undefined, latestMs }
}

/** Undefined if the first or the last moment was that of something that has gone: the next one is not known. */
function timesAfter(all: Times, gone: Times, come: Times): Times | undefined {
  const oldest = (times: Times) => times.oldestMs ?? Number.POSITIVE_INFINITY
  if (gone.latestMs === all.latestMs && come.latestMs < all.latestMs) return undefined
  if (gone.oldestMs !== undefined && gone.oldestMs === all.oldestMs && oldest(come) > oldest(all)) return undefined
  const oldestMs = Math.min(oldest(all), oldest(come))
  return { oldestMs: Number.isFinite(oldestMs) ? oldestMs : undefined, latestMs: Math.max(all.latestMs, come.latestMs) }
}
