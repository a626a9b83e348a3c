// Changes some entries of a HAMT directory. The result has the same blocks as a full rebuild, but only the blocks on
// the paths to the changed names are read and written: one change among 100,000 names costs two or three blocks.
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

/** The new link for each changed name; undefined removes the entry. */
export type EntryChanges = ReadonlyMap<string, PackedLink | undefined>

interface Change {
  hash: string
  name: string
  now: PackedLink | undefined
}

interface Changing extends ChangeHamtDeps {
  /** By how much the directory has grown, by the measure that decides whether it is sharded (`Profile.shardBy`). */
  grownBytes: number
}

/** The content of a slot after the changes: one entry, a deeper level, or nothing. */
type SlotContent = { entry: Hashed } | { part: Part } | undefined

/** The number of hexadecimal digits in a slot's name. It is the same for every fan-out that a profile can have. */
const digits = slotDigits(8)

/**
 * The root after the changes. Undefined if the directory is not a HAMT of this profile, or may now be too small for
 * one; the caller must then rebuild it. Throws what reading and writing throw.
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
  // The directory was large enough for a HAMT before, so it has to be measured only if it may have shrunk.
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

async function changeSlot(
  deps: Changing,
  link: Link | undefined,
  changes: Change[],
  depth: number,
): Promise<SlotContent> {
  const below = link && isLevel(link) ? await linksOf(deps, link.cid) : undefined
  if (below) {
    const after = await changeLevel(deps, below, changes, depth)
    const [only, second] = after
    if (!only) return undefined
    // A level with a single entry collapses into its parent's slot.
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

/**
 * A lower bound on the change in size when one link replaces another. An underestimate only causes a call to `isLarge`.
 */
function growth({ shardBy }: Profile, before: PackedLink | undefined, now: PackedLink | undefined): number {
  const bytesOf = (link: PackedLink | undefined) => (link ? Buffer.byteLength(link.name) + link.cid.length : 0)
  const grown = bytesOf(now) - bytesOf(before)
  if (shardBy === 'links-bytes' || !before) return grown
  // The size of a block also includes varints. If one may get shorter, treat the directory as shrunk.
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

/**
 * True if the entries' names and CIDs alone exceed the profile's size limit for an unsharded directory. Stops reading
 * levels as soon as they do.
 */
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
