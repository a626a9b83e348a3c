// Changes some entries of a sharded directory (a HAMT; see hamt.ts). It is a tree of *levels*, one block each, in which
// the hash of a name selects a *slot*. A slot holds one entry or a deeper level. The result has the same blocks as a
// full rebuild, but only the blocks on the paths to the changed names are read and written: one change among 100,000
// names costs two or three blocks.
import type { CID } from 'multiformats/cid'
import type { Block } from '../../../core/block.ts'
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
  /** The name's slot at each level, one character per level. */
  hash: string
  name: string
  /** The new link; undefined removes the entry. */
  link: PackedLink | undefined
}

interface ChangeContext extends ChangeHamtDeps {
  /** By how much the directory has grown, by the measure that decides whether it is sharded (`Profile.shardBy`). */
  grownBytes: number
}

/** The content of a slot after the changes: one entry, a deeper level, or nothing. */
type SlotContent = { entry: Hashed } | { part: Part } | undefined

/** The number of hexadecimal digits in a slot's name. It is the same for every fan-out that a profile can have. */
const digits = slotDigits(8)

/**
 * The root after the changes. Undefined if the directory is not a HAMT of this profile, or may now be too small for
 * one; the caller must then rebuild it. `attributes` is its encoded mode and time. Throws what reading and writing
 * throw.
 */
export async function changeHamt(
  deps: ChangeHamtDeps,
  root: UnixfsNode,
  changes: EntryChanges,
  attributes: Uint8Array,
): Promise<Part | undefined> {
  const links = shardLinks(deps.profile, root)
  if (!links) return undefined

  const hashed = Array.from(changes, ([name, link]) => ({ hash: hashOf(deps.profile, name), name, link }))
  const context = { ...readingOwnWrites(deps), grownBytes: 0 }
  const newLinks = await changeLevel(context, links, hashed, 0)

  // The directory was large enough for a HAMT before, so it has to be measured only if it may have shrunk.
  const staysSharded = context.grownBytes >= 0 || (await isLarge(context, newLinks))
  if (!staysSharded) return undefined
  return await putLevel(deps, newLinks, attributes)
}

/** `isLarge` reads the levels that were just written, which a store does not show before they are flushed. */
function readingOwnWrites({ profile, reader, writer }: ChangeHamtDeps): ChangeHamtDeps {
  const written = new Map<string, Block>()

  return {
    profile,
    reader: { get: async (cid) => written.get(cid.toString()) ?? (await reader.get(cid)) },
    writer: {
      put: (block) => {
        written.set(block.cid.toString(), block)
        return writer.put(block)
      },
    },
  }
}

async function putLevel({ profile, writer }: ChangeHamtDeps, links: Link[], attributes?: Uint8Array): Promise<Part> {
  const block = levelBlock(profile, links, attributes)
  await writer.put(block)
  return partOf(block, 0, links)
}

async function linksOf({ profile, reader }: ChangeHamtDeps, cid: CID): Promise<Link[] | undefined> {
  return shardLinks(profile, unixfsOf(await reader.get(cid)))
}

function shardLinks(profile: Profile, node: UnixfsNode): Link[] | undefined {
  return node.type === 'shard' && node.slotBits === profile.shardBits ? node.links : undefined
}

/** Applies changes to one level, and returns its new links. Deeper levels are written, but this one is not. */
async function changeLevel(deps: ChangeContext, links: Link[], changes: Change[], depth: number): Promise<Link[]> {
  const bySlot = new Map(links.map((link) => [slotIn(link.name), link]))

  for (const [slot, slotChanges] of Map.groupBy(changes, ({ hash }) => hash.charCodeAt(depth))) {
    const content = await changeSlot(deps, bySlot.get(slot), slotChanges, depth + 1)
    if (content) bySlot.set(slot, linkToSlot(slot, content))
    else bySlot.delete(slot)
  }

  const inSlotOrder = Array.from(bySlot).sort(([a], [b]) => a - b)
  return inSlotOrder.map(([, link]) => link)
}

/** A link to a deeper level is named after its slot. A link to an entry has the entry's name after that. */
function linkToSlot(slot: number, content: NonNullable<SlotContent>): Link {
  const prefix = slot.toString(16).toUpperCase().padStart(digits, '0')
  if ('part' in content) return { name: prefix, cid: content.part.cid, tsize: content.part.tsize }

  const { name, cid, tsize } = unpacked(content.entry.entry)
  return { name: prefix + name, cid, tsize }
}

async function changeSlot(
  deps: ChangeContext,
  link: Link | undefined,
  changes: Change[],
  depth: number,
): Promise<SlotContent> {
  const levelLinks = link && isLevel(link) ? await linksOf(deps, link.cid) : undefined
  if (levelLinks) return await changeSlotWithLevel(deps, levelLinks, changes, depth)

  const entries = changedEntries(deps, link, changes)
  const [first] = entries
  if (!first) return undefined
  if (entries.length === 1) return { entry: first }

  // Several entries share the slot, so they need deeper levels.
  return { part: await putNewLevels(deps, entries, depth) }
}

/** Applies changes to a slot that holds a deeper level, which has these links. */
async function changeSlotWithLevel(
  deps: ChangeContext,
  links: Link[],
  changes: Change[],
  depth: number,
): Promise<SlotContent> {
  const newLinks = await changeLevel(deps, links, changes, depth)
  const [first] = newLinks
  if (!first) return undefined

  // A level with a single entry collapses into its parent's slot.
  if (newLinks.length === 1 && !isLevel(first)) return { entry: entryOf(deps.profile, first) }
  return { part: await putLevel(deps, newLinks) }
}

async function putNewLevels({ profile, writer }: ChangeHamtDeps, entries: Hashed[], depth: number): Promise<Part> {
  // The generator yields the blocks and then returns the top level, which `for … of` would discard.
  const blocks = levelBlocks(profile, entries, depth)
  let next = blocks.next()
  while (!next.done) {
    await writer.put(next.value)
    next = blocks.next()
  }
  return next.value
}

/** Applies changes to a slot that has one entry or none, and adds to `grownBytes`. */
function changedEntries(deps: ChangeContext, existing: Link | undefined, changes: Change[]): Hashed[] {
  const entries = new Map<string, Hashed>()
  if (existing) {
    const before = entryOf(deps.profile, existing)
    entries.set(before.entry.name, before)
  }

  for (const { name, hash, link } of changes) {
    deps.grownBytes += growth(deps.profile, entries.get(name)?.entry, link)
    if (link) entries.set(name, { hash, entry: link })
    else entries.delete(name)
  }

  return [...entries.values()]
}

/**
 * A lower bound on the change in size when one link replaces another. An underestimate only causes a call to `isLarge`.
 */
function growth({ shardBy }: Profile, before: PackedLink | undefined, after: PackedLink | undefined): number {
  const bytesOf = (link: PackedLink | undefined) => (link ? Buffer.byteLength(link.name) + link.cid.length : 0)
  const grown = bytesOf(after) - bytesOf(before)
  if (shardBy === 'links-bytes' || !before) return grown

  // The size of a block also includes varints. If one may get shorter, treat the directory as shrunk.
  const mayShrink = !after || grown < 0 || varintBytes(after.tsize) < varintBytes(before.tsize)
  return mayShrink ? Number.NEGATIVE_INFINITY : grown
}

function varintBytes(value: number): number {
  return Math.ceil(value.toString(2).length / 7)
}

function isLevel({ name }: Link): boolean {
  return name.length === digits
}

function entryOf(profile: Profile, { name: slotAndName, cid, tsize }: Link): Hashed {
  const name = slotAndName.slice(digits)
  return { hash: hashOf(profile, name), entry: packed({ name, cid, tsize }) }
}

/**
 * True if the entries' names and CIDs alone exceed the profile's size limit for an unsharded directory. Stops reading
 * levels as soon as they do.
 */
async function isLarge(deps: ChangeHamtDeps, links: Link[]): Promise<boolean> {
  let bytes = 0
  const unreadLevels: CID[] = []
  let level = links

  for (;;) {
    for (const link of level) {
      if (isLevel(link)) unreadLevels.push(link.cid)
      else bytes += Buffer.byteLength(link.name) - digits + link.cid.bytes.byteLength
    }
    if (bytes > deps.profile.shardAboveBytes) return true

    const nextCid = unreadLevels.shift()
    if (!nextCid) return false
    level = (await linksOf(deps, nextCid)) ?? []
  }
}
