// Reads all blocks of a set (the groups of one folder), from this machine or from other members, for a recovery.
// A group's manifest lists its *live* blocks, which holders must have, and *retired* ones, which are being released.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { loggedUnlessAborted } from '../../base/failures.ts'
import { chunksOf } from '../../base/parallel.ts'
import type { Block } from '../../core/block.ts'
import { BlockIndex } from '../../core/block-index.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { BlockReader } from '../../core/ports.ts'
import { groupLimits } from './groups/limits.ts'
import type { LiveSetDeps } from './groups/live-set.ts'
import { readManifest } from './groups/manifest.ts'
import { prefixOfSet } from './pin.ts'

/**
 * Receives a block of a set. `isLast`: the block is the last of its group. `lockedMs`: the block is a locked state,
 * which arrived at that time.
 */
export type TakeBlock = (bytes: Uint8Array, isLast: boolean, lockedMs?: number) => Promise<void>

export interface ReadAllOptions extends Abortable {
  /** The manifests of commits whose blocks are not in groups yet, to be read as well. */
  staged?: readonly CID[] | undefined
}

/** What the steps of one `readAll` share. */
interface SetReading {
  /** The blocks that were already passed to `take`. */
  takenBlocks: BlockIndex
  options: Abortable
}

export class SetReader {
  readonly #deps: LiveSetDeps
  readonly #take: TakeBlock

  constructor(deps: LiveSetDeps, take: TakeBlock) {
    this.#deps = deps
    this.#take = take
  }

  /** Takes every available block. Returns the number of live blocks and manifests that could not be read. */
  async readAll(set: string, { staged = [], ...options }: ReadAllOptions): Promise<number> {
    const { groups, named: gcRoots, random } = this.#deps

    // Also read the manifests that are held here: a record may name a newer one that no surviving machine has.
    const listed = acceptPartial(await groups.list(set, options))
    const recorded = Array.from(listed.values(), ({ cid }) => cid)
    const held = gcRoots.names(prefixOfSet(set)).map((name) => String(gcRoots.kept(name)))
    const distinct = new Set([...recorded, ...held, ...staged.map(String)])
    const manifests = Array.from(distinct, (text) => CID.parse(text))

    const takenBlocks = new BlockIndex(random)
    let absentCount = 0
    for (const root of manifests) {
      const isStaged = staged.some((manifest) => manifest.equals(root))
      absentCount += await this.#readGroup({ root, isStaged }, { takenBlocks, options })
    }

    await this.readLocked(set, options, takenBlocks)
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

    const { live = [], retired = [] } = contents ?? {}
    const listedBlocks = [...live, ...retired].map(({ cid }) => cid)

    // A group's last live block may be a folder state, so it is taken even if an earlier manifest had it.
    const isGroup = !isStaged
    const last = isGroup ? live.at(-1)?.cid : undefined
    // All these CID objects come from `contents`, so `===` and sets can compare them.
    const blocks = listedBlocks.filter((cid) => !takenBlocks.has(cid) || cid === last)

    const absent = await this.#takeAvailable({ blocks, last, get }, reading)
    if (!contents) return 1

    // Count only live blocks as absent, since holders need not keep retired ones.
    return live.filter(({ cid }) => absent.has(cid)).length
  }

  /** Passes the blocks that some member has to `take`, in order. Returns those that could not be read. */
  async #takeAvailable(
    { blocks, last, get }: { blocks: CID[]; last: CID | undefined; get: (cid: CID) => Promise<Block> },
    { takenBlocks, options }: SetReading,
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
        const isLast = batch[at] === last
        await this.#take(block.bytes, isLast)
      }
    }

    return absent
  }

  /** Takes the blocks that are locked on this machine, and then the locked states. */
  async readLocked(
    set: string,
    options: Abortable,
    takenBlocks: BlockIndex = new BlockIndex(this.#deps.random),
  ): Promise<void> {
    const readAndTake = async (cid: CID, lockedMs?: number): Promise<void> => {
      const block = await this.#deps.readable
        .get(cid, options)
        .catch(loggedUnlessAborted(this.#deps.log, 'read a locked block', options.signal))
      takenBlocks.set(cid)
      const isLast = false
      if (block) await this.#take(block.bytes, isLast, lockedMs)
    }

    for await (const entries of this.#deps.locks.entries(set)) {
      for (const { cid } of entries) {
        if (!takenBlocks.has(cid)) await readAndTake(cid)
      }
    }

    for (const { subject, seenMs } of this.#deps.locks.states(set)) await readAndTake(subject, seenMs)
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
}
