// Changing some entries of a directory that is split into a HAMT. It comes to the same blocks as building all of it anew, but reads
// and writes only those on the way to the names that change: one change among 100,000 names costs two or three blocks.
import type { CID } from 'multiformats/cid'
import type { BlockReader, BlockWriter } from '../../../core/ports.ts'
import { type Link, type PackedLink, packed, unpacked } from './dag-pb.ts'
import { type Hashed, hashOf, levelBlock, levelBlocks, slotDigits, slotIn } from './hamt.ts'
import type { Profile } from './profiles.ts'
import { type Part, partOf, type UnixfsNode, unixfsOf } from './unixfs.ts'

export interface ChangeHamtDeps {
  profile: Profile
  reader: BlockReader
  writer: Pick<BlockWriter, 'put'>
}

/** What shall be at some names; undefined: nothing. */
export type EntryChanges = ReadonlyMap<string, PackedLink | undefined>

interface Change {
  hash: string
  name: string
  now: PackedLink | undefined
}

interface Changing extends ChangeHamtDeps {
  /** By how much the directory has grown, measured as the profile does for its threshold. */
  grownBytes: number
}

/** What is left at a slot. */
type Left = { entry: Hashed } | { part: Part } | undefined

/** The same for every fan-out that a profile can have. */
const digits = slotDigits(8)

/**
 * The root after the changes. Undefined for a directory that is no such HAMT, or may be too small for one by now: that has to be built
 * anew. Throws what reading and writing throw.
 */
export async function changeHamt(
  deps: ChangeHamtDeps,
  root: UnixfsNode,
  changes: EntryChanges,
): Promise<Part | undefined> {
  const links = shardLinks(deps.profile, root)
  if (!links) return undefined
  const all = Array.from(changes, ([name, now]) => ({ hash: hashOf(deps.profile, name), name, now }))
  const changing = { ...deps, grownBytes: 0 }
  const after = await changeLevel(changing, links, all, 0)
  // It was above the threshold before, so only a directory that has shrunk has to be measured.
  return changing.grownBytes >= 0 || (await isLarge(deps, after)) ? await putLevel(deps, after) : undefined
}

async function putLevel({ profile, writer }: ChangeHamtDeps, links: Link[]): Promise<Part> {
  const block = levelBlock(profile, links)
  await writer.put(block)
  return partOf(block, 0, links)
}

async function linksOf({ profile, reader }: ChangeHamtDeps, cid: CID): Promise<Link[] | undefined> {
  return shardLinks(profile, unixfsOf(await reader.get(cid)))
}

function shardLinks(profile: Profile, node: UnixfsNode): Link[] | undefined {
  return node.type === 'shard' && node.slotBits === profile.shardBits ? node.links : undefined
}

async function changeLevel(deps: Changing, links: Link[], changes: Change[], depth: number): Promise<Link[]> {
  const bySlot = new Map(links.map((link) => [slotIn(link.name), link]))
  for (const [slot, some] of Map.groupBy(changes, ({ hash }) => hash.charCodeAt(depth))) {
    const left = await changeSlot(deps, bySlot.get(slot), some, depth + 1)
    const prefix = slot.toString(16).toUpperCase().padStart(digits, '0')
    if (!left) bySlot.delete(slot)
    else if ('part' in left) bySlot.set(slot, { name: prefix, cid: left.part.cid, tsize: left.part.tsize })
    else {
      const { name, cid, tsize } = unpacked(left.entry.entry)
      bySlot.set(slot, { name: prefix + name, cid, tsize })
    }
  }
  return Array.from(bySlot)
    .sort(([one], [other]) => one - other)
    .map(([, link]) => link)
}

async function changeSlot(deps: Changing, link: Link | undefined, changes: Change[], depth: number): Promise<Left> {
  const below = link && isLevel(link) ? await linksOf(deps, link.cid) : undefined
  if (below) {
    const after = await changeLevel(deps, below, changes, depth)
    const [only, second] = after
    if (!only) return undefined
    // One entry alone has no level of its own.
    return second || isLevel(only) ? { part: await putLevel(deps, after) } : { entry: entryOf(deps.profile, only) }
  }
  const entries = new Map<string, Hashed>()
  if (link) {
    const before = entryOf(deps.profile, link)
    entries.set(before.entry.name, before)
  }
  for (const { name, hash, now } of changes) {
    deps.grownBytes += growth(deps.profile, entries.get(name)?.entry, now)
    if (now) entries.set(name, { hash, entry: now })
    else entries.delete(name)
  }
  const [only, second] = entries.values()
  if (!only || !second) return only && { entry: only }
  const blocks = levelBlocks(deps.profile, [...entries.values()], depth)
  let next = blocks.next()
  for (; !next.done; next = blocks.next()) await deps.writer.put(next.value)
  return { part: next.value }
}

/** The change in size when one link replaces another. Only the sign of a sum matters, and it may err towards shrinking. */
function growth({ shardBy }: Profile, before: PackedLink | undefined, now: PackedLink | undefined): number {
  const bytesOf = (link: PackedLink | undefined) => (link ? Buffer.byteLength(link.name) + link.cid.length : 0)
  const grown = bytesOf(now) - bytesOf(before)
  if (shardBy === 'links-bytes' || !before) return grown
  // A block also contains the encoded lengths and sizes.
  const mayShrink = !now || grown < 0 || varintBytes(now.tsize) < varintBytes(before.tsize)
  return mayShrink ? Number.NEGATIVE_INFINITY : grown
}

function varintBytes(value: number): number {
  return Math.ceil(value.toString(2).length / 7)
}

function isLevel({ name }: Link): boolean {
  return name.length === digits
}

function entryOf(profile: Profile, { name: named, cid, tsize }: Link): Hashed {
  const name = named.slice(digits)
  return { hash: hashOf(profile, name), entry: packed({ name, cid, tsize }) }
}

/** True if the names and CIDs alone are too many for one block. Reads no more than it takes to know that. */
async function isLarge(deps: ChangeHamtDeps, links: Link[]): Promise<boolean> {
  let bytes = 0
  const levels: CID[] = []
  const count = (all: Link[]) => {
    for (const link of all) {
      if (isLevel(link)) levels.push(link.cid)
      else bytes += Buffer.byteLength(link.name) - digits + link.cid.bytes.byteLength
    }
  }
  count(links)
  for (const cid of levels) {
    if (bytes > deps.profile.shardAboveBytes) return true
    count((await linksOf(deps, cid)) ?? [])
  }
  return bytes > deps.profile.shardAboveBytes
}
