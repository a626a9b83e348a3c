// The *pool* is the interface to groups for code outside src/content/pins.
// folder-set.ts describes what a folder gets from here. A *group* is a bounded list of blocks that is replicated as a
// unit, and its *manifest* stores that list. A *set* is the groups of one folder or large pin.
//
// A manifest has three sections. Holders must have the *live* blocks. *Retired* blocks are about to be released, and
// *missing* blocks are needed but were not found on any machine.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { loggedUnlessAborted, missingBlock } from '../../base/failures.ts'
import { chunksOf } from '../../base/parallel.ts'
import { type Block, keyOfBlock } from '../../core/block.ts'
import { BlockIndex } from '../../core/block-index.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockReader, Table } from '../../core/ports.ts'
import type { Reason } from '../../core/roots.ts'
import { keyIdIn } from '../../core/sealed.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import type { CustodyHistory } from './custody/history.ts'
import type { FolderHooks, FolderSet, ReplicatedFolder, StoredSet } from './folder-set.ts'
import { FolderGroups } from './groups/folder-groups.ts'
import type { Groups } from './groups/groups.ts'
import { groupLimits } from './groups/limits.ts'
import type { LiveSetDeps } from './groups/live-set.ts'
import { coveredRow, LiveSet } from './groups/live-set.ts'
import { localRange, localRows } from './groups/local-groups.ts'
import { isManifestNode, readManifest } from './groups/manifest.ts'
import type { PinSets } from './groups/pin-sets.ts'
import { roleChange, withPlacement } from './groups/placement.ts'
import { SealedIndex, type SealedIndexDeps } from './groups/sealed-index.ts'
import type { SetBuilder, SetOptions } from './groups/set-builder.ts'
import type { Holder } from './holder/holder.ts'
import type { KeptCopies } from './kept-copies.ts'
import { announcedRow } from './locks/formats.ts'
import type { Locks } from './locks/locks.ts'
import { inForce } from './locks/notices.ts'
import { type GroupPin, isOfPin, isTrash, isWanted, type Pin, prefixOfSet, setOfKey } from './pin.ts'
import type { Sealing } from './ports.ts'
import { removed, restored } from './trash.ts'
import type { Upgrades } from './upgrades.ts'

type PoolDeps = LiveSetDeps & {
  coordinator: Coordinator
  history: CustodyHistory
  holder: Holder
  kept: KeptCopies
  pinSets: PinSets
}

/**
 * Receives a block of a set. `isLast`: the block is the last of its group. `lockedMs`: the block is a locked state,
 * which arrived at that time.
 */
type TakeBlock = (bytes: Uint8Array, isLast: boolean, lockedMs?: number) => Promise<void>

/** What the steps of one `readAll` share. */
interface SetReading {
  take: TakeBlock
  /** The blocks that were already passed to `take`. */
  takenBlocks: BlockIndex
  options: Abortable
}

/** The trash period with which `removed` ends a pin at once. */
const noTrashMs = 0

export class Pool {
  /** Which members have a block or a copy, and which are online. */
  readonly groups: Pick<Groups, 'probe' | 'states' | 'areJustified' | 'proves' | 'reachable' | 'isAway'>
  readonly upgrades: Upgrades
  /** What this machine keeps because of locks. */
  readonly locks: Pick<Locks, 'now' | 'maxMs' | 'sets' | 'states' | 'entries'>
  readonly #deps: PoolDeps

  constructor(deps: PoolDeps) {
    this.#deps = deps
    this.groups = deps.groups
    this.upgrades = deps.upgrades
    this.locks = deps.locks
  }

  /** A view of the pool for a reader of one private folder. */
  sealed(sealing: Sealing): Pool {
    const { store } = sealing
    return new Pool({
      ...this.#deps,
      sealing,
      store,
      readable: store.readable,
      groups: this.#deps.groups.sealed(sealing),
    })
  }

  doubtedLocks(): ReturnType<KeptCopies['doubtedLocks']> {
    return this.#deps.kept.doubtedLocks()
  }

  open(set: string): StoredSet {
    return new LiveSet(this.#deps, set)
  }

  replicate(folder: ReplicatedFolder, hooks: FolderHooks): FolderSet {
    return new FolderGroups(folder, { ...this.#deps, hooks })
  }

  sealedIndex(set: string, folder: Pick<SealedIndexDeps, 'store' | 'table' | 'plainOf'>): SealedIndex {
    const { groups, random, log } = this.#deps
    return new SealedIndex({ ...folder, groups, random, log }, set)
  }

  /** Repairs a private folder's index after a loss of blocks. Returns false if it is still damaged. */
  async repairIndex(): Promise<boolean> {
    return (await this.#deps.sealing?.index?.repair()) ?? true
  }

  builder(options: SetOptions): SetBuilder {
    return this.#deps.pinSets.builder(options)
  }

  /** This machine fetches a group of the set only after `waitToFetch` has resolved. */
  gate(set: string, waitToFetch: (signal: AbortSignal, isLarge: boolean) => Promise<void>): Disposable {
    return this.#deps.holder.gate(set, (signal, { pin }) => {
      const isLarge = pin.sizeBytes >= groupLimits.collectBytes
      return waitToFetch(signal, isLarge)
    })
  }

  /** Ends and refuses the fetches that this machine makes as a preferred holder of the set, beyond its capacity. */
  refuseAsPreferred(set: string, refusal: Error): Disposable {
    return this.#deps.holder.gate(set, async (_signal, { isPreferred, isHeld }) => {
      if (isPreferred && !isHeld) throw refusal
    })
  }

  /** Moves the groups of a folder to the trash, or ends them. */
  async remove(set: string, { skipsTrash, ...options }: Abortable & { skipsTrash?: boolean }): Promise<void> {
    const { time, trashMs } = this.#deps
    const change = (pin: GroupPin): Pin => {
      if (skipsTrash) return removed(pin, time.nowMs(), noTrashMs)
      return isWanted(pin) ? removed(pin, time.nowMs(), trashMs) : pin
    }

    await this.#change(set, change, options)
  }

  async hasGroups(set: string, options: Abortable): Promise<boolean> {
    const all = requireConclusive(await this.#deps.groups.list(set, options))
    return all.values().some(({ pinRequests }) => pinRequests.length > 0)
  }

  /**
   * The plain folders of which this machine coordinates a wanted index group, each with the machine that last appended
   * to the group.
   */
  coordinatedFolders(): { id: string; name: string; by: PeerId }[] {
    const folders: { id: string; name: string; by: PeerId }[] = []
    for (const { key, pin } of this.#deps.coordinator.coordinated()) {
      const { group, label } = pin
      const isIndexOfFolder = group?.kind === 'index' && !isOfPin(key)
      if (isIndexOfFolder && label?.name && isWanted(pin))
        folders.push({ id: setOfKey(key), name: label.name, by: label.by })
    }
    return folders
  }

  /** True if the groups announce a lock. Throws QUORUM_UNAVAILABLE. */
  async hasNotices(set: string, options: Abortable): Promise<boolean> {
    const all = requireConclusive(await this.#deps.groups.list(set, options))
    return all.values().some(({ group }) => inForce(group.locks).length > 0)
  }

  async restore(set: string, options: Abortable): Promise<void> {
    const change = (pin: GroupPin): Pin => (isTrash(pin) ? restored(pin, this.#deps.time.nowMs()) : pin)
    await this.#change(set, change, options)
  }

  /** Call when this machine has closed the folder: it stops being a preferred or excluded holder. */
  async resign(set: string, options: Abortable): Promise<void> {
    const change = (pin: GroupPin): Pin =>
      withPlacement(pin, roleChange(pin.group.placement, this.#deps.self, 'ordinary'))
    await this.#change(set, change, options)
  }

  /** Drops the manifests of a folder, and what was kept with them. */
  async forget(set: string, reason: Reason): Promise<void> {
    const { local, table } = this.#deps
    await table.write([{ delete: coveredRow(set) }, { delete: announcedRow(set) }])
    for (const key of local.keys(prefixOfSet(set))) await local.drop(key, reason)
  }

  /** The label of the last live block in an encrypted manifest. Undefined if the manifest cannot be read locally. */
  async lastLabel(manifest: CID, options: Abortable): Promise<Uint8Array | undefined> {
    const contents = await readManifest(this.#deps.readable, manifest, options).catch(missingBlock)
    return contents?.live.at(-1)?.label
  }

  /**
   * Lists the groups of an encrypted set, whether each is complete locally, and the IDs of the keys that the local
   * manifests need. Fetches no block. `confirm` can verify each group's blocks before they are looked up in the
   * catalog.
   */
  async survey(
    id: string,
    { confirm, ...options }: Abortable & { confirm?: ((blocks: CID[]) => Promise<void>) | undefined },
  ): Promise<{
    groups: { manifest: string; isHeld: boolean }[]
    keyIds: string[]
    hasTrash: boolean
    /** A manifest lists a block as missing, and this machine does not have it either. */
    hasGaps: boolean
  }> {
    const { groups, readable } = this.#deps
    const listed = acceptPartial(await groups.list(id, options))
    const all = [...listed.values()]

    const found: { manifest: string; isHeld: boolean }[] = []
    const keyIds = new Set<string>()
    let hasGaps = false
    for (const pin of all.filter(isWanted)) {
      const contents = await readManifest(readable, CID.parse(pin.cid), options).catch(missingBlock)
      options.signal?.throwIfAborted()

      const { live = [], missing = [] } = contents ?? {}
      await confirm?.(live.map(({ cid }) => cid))

      for (const { label } of live) {
        const keyId = label && keyIdIn(label)
        if (keyId) keyIds.add(keyId)
      }

      hasGaps ||= missing.some(({ cid }) => !readable.has(cid))
      const isHeld = contents !== undefined && live.every(({ cid }) => readable.has(cid))
      found.push({ manifest: pin.cid, isHeld })
    }

    return { groups: found, keyIds: [...keyIds], hasTrash: all.some(isTrash), hasGaps }
  }

  /**
   * Calls `take` with every available block of a set, and returns the number of live blocks and manifests that could
   * not be read. `staged`: the manifests of commits whose blocks are not in groups yet, to be read as well.
   */
  async readAll(
    id: string,
    take: TakeBlock,
    { staged = [], ...options }: Abortable & { staged?: readonly CID[] | undefined },
  ): Promise<number> {
    const { groups, named: gcRoots, random } = this.#deps

    // Also read the manifests that are held here: a record may name a newer one that no surviving machine has.
    const listed = acceptPartial(await groups.list(id, options))
    const recorded = Array.from(listed.values(), ({ cid }) => cid)
    const held = gcRoots.names(prefixOfSet(id)).map((name) => String(gcRoots.kept(name)))
    const distinct = new Set([...recorded, ...held, ...staged.map(String)])
    const manifests = Array.from(distinct, (text) => CID.parse(text))

    const takenBlocks = new BlockIndex(random)
    let absentCount = 0
    for (const root of manifests) {
      const isStaged = staged.some((manifest) => manifest.equals(root))
      absentCount += await this.#readGroup({ root, isStaged }, { take, takenBlocks, options })
    }

    await this.readLocked(id, take, options, takenBlocks)
    return absentCount
  }

  /** Reads the blocks of one manifest. Returns the number of absent blocks, or 1 if the manifest is unreadable. */
  async #readGroup({ root, isStaged }: { root: CID; isStaged: boolean }, reading: SetReading): Promise<number> {
    const { groups, fetcher, log } = this.#deps
    const { takenBlocks, options } = reading

    await using session = fetcher.session(root, undefined, { ...options, hints: groups.reachable() })
    const get = (cid: CID) => this.#readOrFetch(cid, session, options)
    const logFailure = loggedUnlessAborted(log, 'read a manifest', options.signal)
    const contents = await readManifest({ get }, root, options).catch(logFailure)

    // A group's last live block may be a folder state, so the caller must get it with `isLast`, even if an earlier
    // manifest had it. A staged manifest is not a group. From here on, the CID objects are compared by identity.
    const { live = [], retired = [] } = contents ?? {}
    const last = isStaged ? undefined : live.at(-1)?.cid
    const listedBlocks = [...live, ...retired].map(({ cid }) => cid)
    const blocks = listedBlocks.filter((cid) => !takenBlocks.has(cid) || cid === last)

    const absent = await this.#takeAvailable({ blocks, last, get }, reading)
    if (!contents) return 1

    // Count only live blocks as absent, since holders need not keep retired ones.
    return live.filter(({ cid }) => absent.has(cid)).length
  }

  /** Passes the blocks that some member has to `take`, in order. Returns those that could not be read. */
  async #takeAvailable(
    { blocks, last, get }: { blocks: CID[]; last: CID | undefined; get: (cid: CID) => Promise<Block> },
    { take, takenBlocks, options }: SetReading,
  ): Promise<Set<CID>> {
    const probed = await this.#deps.groups.probe(blocks, options)
    const absent = new Set(probed.absent)
    const available = blocks.filter((cid) => !absent.has(cid))
    const getOrNoteAbsent = (cid: CID) =>
      get(cid).catch(() => {
        absent.add(cid)
      })

    for (const batch of chunksOf(available, groupLimits.blocksReadAtOnce)) {
      const fetched = await Promise.all(batch.map(getOrNoteAbsent))
      options.signal?.throwIfAborted()

      for (const [at, block] of fetched.entries()) {
        if (!block) continue
        takenBlocks.set(block.cid)
        await take(block.bytes, batch[at] === last)
      }
    }

    return absent
  }

  /** Like `readAll`, for the blocks that are locked on this machine. It needs no records and no other member. */
  async readLocked(
    id: string,
    take: TakeBlock,
    options: Abortable,
    takenBlocks: BlockIndex = new BlockIndex(this.#deps.random),
  ): Promise<void> {
    const readAndTake = async (cid: CID, lockedMs?: number): Promise<void> => {
      const block = await this.#deps.readable
        .get(cid, options)
        .catch(loggedUnlessAborted(this.#deps.log, 'read a locked block', options.signal))
      takenBlocks.set(cid)
      if (block) await take(block.bytes, false, lockedMs)
    }

    for await (const entries of this.locks.entries(id)) {
      for (const { cid } of entries) {
        if (!takenBlocks.has(cid)) await readAndTake(cid)
      }
    }

    for (const { subject, seenMs } of this.locks.states(id)) await readAndTake(subject, seenMs)
  }

  /**
   * Reads locally first, which reveals corruption. Probes before fetching, or the session would wait for a lost block.
   */
  #readOrFetch(cid: CID, session: BlockReader, options: Abortable): Promise<Block> {
    const { readable, groups } = this.#deps

    return readable.get(cid).catch(async (error: unknown) => {
      const { absent } = await groups.probe([cid], options)
      if (absent.length > 0) throw error

      return await session.get(cid, options)
    })
  }

  async #change(set: string, change: (pin: GroupPin) => Pin, options: Abortable): Promise<void> {
    const all = requireConclusive(await this.#deps.groups.list(set, options))
    const changing = [...all].filter(([, pin]) => pin.pinRequests.length > 0 && change(pin) !== pin)
    const keys = changing.map(([key]) => key)

    await this.#deps.groups.updateAll(keys, change, options)
  }
}

/** True if `blocks`, which is keyed by `keyOfBlock`, contains a manifest and all the live blocks that it lists. */
export async function hasAllListed(manifest: CID, blocks: ReadonlyMap<string, Block>): Promise<boolean> {
  const reader = {
    get: async (cid: CID) => blocks.get(keyOfBlock(cid)) ?? Promise.reject(new Error('the block was not supplied')),
  }
  const contents = await readManifest(reader, manifest).catch(missingBlock)
  return contents?.live.every(({ cid }) => blocks.has(keyOfBlock(cid))) === true
}

/**
 * Stops this machine from appending to its existing groups. For a copied home directory, whose original may have
 * appended to them too.
 */
export async function disownGroups(table: Table): Promise<void> {
  const disowned = Array.from(table.range(localRange), ([put, value]) => ({
    put,
    value: localRows.encode({ ...localRows.decode(value), isMine: false }),
  }))
  await table.write(disowned)
}

/** True for a block that is part of a manifest and leads to the blocks of a group. */
export function listsGroupBlocks(block: Block, links: readonly CID[]): boolean {
  return links.length > 0 && isManifestNode(block)
}
