// Makes sure that every block of a folder's state is listed in a group; the state is then *covered*. The author of a
// change appends its blocks to the groups. Other machines only check the result, and *adopt* (append) the blocks if the
// author has not done so after a while. A block that no online machine has is listed as missing, so that the state can
// still be covered and the loss is recorded. Blocks with links go into `index` groups, and the others into `data`
// groups.
import type { CID } from 'multiformats/cid'
import { loggedUnlessAborted, missingBlock } from '../../../base/failures.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Kind, walkBlocks } from '../../../core/walk.ts'
import type { Entry } from '../ports.ts'
import { groupLimits } from './limits.ts'
import type { Append, LiveSet } from './live-set.ts'
import { entryOf } from './manifest.ts'

export interface Cover extends Omit<Append, 'kind' | 'subject'> {
  /** `check` appends nothing. `author` appends what is here. `adopt` also fetches the rest, or declares it missing. */
  role: 'check' | 'author' | 'adopt'
  /** Fetches these blocks into the store, without following their links. */
  fetch: (blocks: CID[]) => Promise<void>
  /** Machines that probably have the blocks. */
  sources: readonly PeerId[]
  /** False once the folder has a newer state. Absent blocks may then have been garbage-collected, and are not lost. */
  isLatest: () => boolean
  /** Called with the latest appended blocks that exist only in the user's files, where an edit may destroy them. */
  onReferenced?: (key: string, entries: readonly Entry[]) => void
  /** Runs when all blocks are in groups, before the state counts as covered. */
  onGrouped?: (() => Promise<void>) | undefined
}

/** Checks or appends the blocks of a state. If all are in groups, marks the state as covered and returns true. */
export async function coverState(set: LiveSet, root: CID, how: Cover): Promise<boolean> {
  // The root is appended last, so a check is pointless until the root is in a group.
  if (how.role === 'check' && !set.groupOf(root)) return false
  return await new Coverage(set, root, how).run()
}

class Coverage {
  readonly #set: LiveSet
  readonly #root: CID
  readonly #options: Cover
  readonly #batches: Record<Kind, { entries: Entry[]; bytes: number }> = {
    data: { entries: [], bytes: 0 },
    index: { entries: [], bytes: 0 },
  }
  /** The blocks that are already in a batch or in `#toAdopt`. */
  readonly #queued: BlockIndex
  /** The blocks that some group already lists as missing. */
  readonly #declaredMissing: BlockIndex
  readonly #groupBytes: number
  /** Blocks that must be fetched, or declared missing, before they can be appended. */
  #toAdopt: { cid: CID; kind: Kind }[] = []
  #hasUngroupedBlock = false
  /** The blocks below some node were not checked, because the node could not be read during the walk. */
  #needsAnotherWalk = false

  constructor(set: LiveSet, root: CID, how: Cover) {
    this.#set = set
    this.#root = root
    this.#options = how
    this.#queued = new BlockIndex(set.deps.random)
    this.#declaredMissing = new BlockIndex(set.deps.random)
    this.#groupBytes = set.deps.groups.bytesMax

    for (const entries of set.missing.values()) {
      for (const { cid } of entries) this.#declaredMissing.set(cid)
    }
  }

  async run(): Promise<boolean> {
    const set = this.#set
    const root = this.#root
    const { signal } = this.#options

    const fetch = async (nodes: CID[]): Promise<void> => {
      await this.#fetchAndListUnavailable(nodes)
    }
    await walkBlocks(set.deps, root, (cid, kind) => this.#visit(cid, kind), { base: set.covered, fetch, signal })
    await this.#adoptPending()
    await this.#flush('data')

    // Append the root last, and only if every other block is in a group.
    const rootBytes = set.deps.readable.sizeOf(root)
    const endsWithRoot = !this.#hasUngroupedBlock && !set.groupOf(root) && rootBytes !== undefined
    if (endsWithRoot) this.#batches.index.entries.push(entryOf(root, rootBytes))
    await this.#flush('index', { endsWithRoot })

    const areAllGrouped = !this.#hasUngroupedBlock && !this.#needsAnotherWalk && Boolean(set.groupOf(root))
    if (!areAllGrouped) return false

    if (this.#options.onGrouped) await this.#options.onGrouped()
    await set.setCovered(root)
    return true
  }

  /**
   * Handles one block of the walk: skips it, notes a gap, or queues it. Returns a promise if a full batch is written.
   */
  #visit(cid: CID, found: Kind | 'unreadable'): Promise<void> | undefined {
    const { role } = this.#options
    if (this.#set.groupOf(cid)) {
      this.#needsAnotherWalk ||= found === 'unreadable'
      return undefined
    }
    if (this.#queued.has(cid) || cid === this.#root) return undefined

    // A block that is listed as missing is no gap. Only an adopter looks for it again.
    const isDeclaredMissing = this.#declaredMissing.has(cid)
    if (isDeclaredMissing && role !== 'adopt') return undefined

    // An unreadable block may have links, so it belongs in an `index` group.
    const kind = found === 'unreadable' ? 'index' : found
    const isHere = found !== 'unreadable' && this.#set.deps.readable.has(cid)
    const mayAppend = role === 'adopt' || (role === 'author' && isHere)
    if (!mayAppend) {
      this.#hasUngroupedBlock = true
      return undefined
    }

    this.#queued.set(cid)
    if (isHere && !isDeclaredMissing) return this.#add(cid, kind)

    this.#toAdopt.push({ cid, kind })
    return this.#toAdopt.length >= groupLimits.blocksAdopted ? this.#adoptPending() : undefined
  }

  #add(cid: CID, kind: Kind): Promise<void> | undefined {
    const batch = this.#batches[kind]
    const sizeBytes = this.#set.deps.readable.sizeOf(cid) ?? 0
    batch.entries.push(entryOf(cid, sizeBytes))
    batch.bytes += sizeBytes

    const isFull = batch.entries.length >= groupLimits.blocksMax || batch.bytes >= this.#groupBytes
    return isFull ? this.#flush(kind) : undefined
  }

  /** Appends a batch to the groups. If it ends with the state's root, the group records that root as its `subject`. */
  async #flush(kind: Kind, { endsWithRoot = false } = {}): Promise<void> {
    const { store, sealing } = this.#set.deps
    const batch = this.#batches[kind].entries
    this.#batches[kind] = { entries: [], bytes: 0 }

    let entries = sealing && batch.length > 0 ? await sealing.seal(batch, this.#options) : batch
    // Sealing omits blocks that cannot be read, as when a file has changed since it was scanned.
    this.#hasUngroupedBlock ||= entries.length < batch.length

    const subject = endsWithRoot ? this.#subjectOf(entries) : undefined

    // One append takes only the first `count` entries.
    while (entries.length > 0) {
      const { key, count } = await this.#set.append('live', entries, { ...this.#options, kind, subject })
      const appended = entries.slice(0, count)
      entries = entries.slice(count)

      const latest = appended.slice(-groupLimits.recentMax)
      const onlyInUserFiles = ({ cid }: Entry): boolean => !store.has(cid)
      this.#options.onReferenced?.(key, latest.filter(onlyInUserFiles))
    }
  }

  /** The CID by which a group names the state's root, given the entries that end with it. */
  #subjectOf(entries: readonly Entry[]): CID | undefined {
    if (!this.#set.deps.sealing) return this.#root

    // A private folder uses the root's sealed (encrypted) CID, and names no root if sealing has omitted a block.
    return this.#hasUngroupedBlock ? undefined : entries.at(-1)?.cid
  }

  /** Fetches and appends the blocks of `#toAdopt`. Declares those missing that no member has. */
  async #adoptPending(): Promise<void> {
    const { readable } = this.#set.deps
    const adopting = this.#toAdopt
    this.#toAdopt = []
    if (adopting.length === 0) return

    // Read each block that seems to be here. It may be a reference to a file that has changed, which only a read
    // detects.
    for (const { cid } of adopting) {
      if (readable.has(cid)) await readable.get(cid, this.#options).catch(missingBlock)
    }
    const unavailable = await this.#fetchAndListUnavailable(adopting.map(({ cid }) => cid))

    const lost: Entry[] = []
    for (const { cid, kind } of adopting) {
      if (readable.has(cid)) {
        // The walk has not followed the links of a node that was fetched just now, so the state needs another walk.
        this.#needsAnotherWalk ||= kind === 'index'
        await this.#add(cid, kind)
        continue
      }

      if (this.#declaredMissing.has(cid)) continue

      const isLost = unavailable.has(cid) && this.#options.isLatest()
      if (isLost) lost.push(entryOf(cid, 0))
      else this.#hasUngroupedBlock = true
    }

    if (lost.length > 0) await this.#appendMissing(lost)
  }

  async #appendMissing(lost: Entry[]): Promise<void> {
    const { sealing } = this.#set.deps
    let remaining = sealing ? await sealing.placeholders(lost) : lost

    while (remaining.length > 0) {
      const { count } = await this.#set.append('missing', remaining, { ...this.#options, kind: 'index' })
      remaining = remaining.slice(count)
    }
  }

  /**
   * Fetches the blocks that some member has, and returns the ones that no online member has. The result is empty if an
   * online member did not answer, because it may have them.
   */
  async #fetchAndListUnavailable(blocks: CID[]): Promise<ReadonlySet<CID>> {
    const { groups, readable } = this.#set.deps
    const { sources, signal, fetch } = this.#options
    const { absent, isComplete } = await groups.probe(blocks, { first: sources, signal })

    const unavailable = new Set(absent)
    const fetchable = blocks.filter((cid) => !unavailable.has(cid) && !readable.has(cid))
    if (fetchable.length > 0)
      await fetch(fetchable).catch(loggedUnlessAborted(this.#set.deps.log, 'fetch blocks for a group', signal))
    return isComplete ? unavailable : new Set()
  }
}
