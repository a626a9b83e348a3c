// Reads a folder from the states that this machine keeps because of locks. It uses no record, head or name of the
// cluster, so it also works when those are gone or forged, and on a machine that was removed from the cluster.
// *Sealed* means encrypted. A locked state's `subject` is the CID of its block as stored, which may be sealed.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { lazy } from '../../base/lazy.ts'
import type { Pool } from '../../content/pins/pool.ts'
import type { LockedState } from '../../content/pins/retention.ts'
import { Block, codecs, impliedBytes, isSealed, keyOfBlock } from '../../core/block.ts'
import type { BlockReader, BlockStore, Fetcher } from '../../core/ports.ts'
import { plainCid } from '../../core/sealed.ts'
import type { KeyRing } from '../../network/rights/keys.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { decodeState } from '../map/encoding.ts'
import { includes, joinStates } from '../map/join.ts'
import { Nodes } from '../map/nodes.ts'
import { type Restoring, restoreState } from '../map/restore.ts'
import { idOf, snapshotsOf } from '../map/snapshots.ts'
import type { Directory, Snapshot, State } from '../map/types.ts'
import { type Listed, listed } from '../snapshots/labels.ts'
import { lockOf } from './state-locks.ts'

export interface LockedFolderDeps {
  pool: Pool
  /** The local blocks. Those of a private folder are sealed. */
  readable: Pick<BlockStore, 'get'>
  fetcher: Fetcher
  keys: Pick<KeyRing, 'keyFor'>
}

/** A locked state that has been read and decoded. */
export interface Seen {
  state: State
  /** When the state arrived, by this machine's clock. */
  seenMs: number
}

/** The time of a state's latest change, by its writer's clock. */
const changedMsOf = ({ state }: Seen): number => state.top?.latestMs ?? 0

/** True if `later` has all writes of `earlier`, and more. */
const supersedes = (later: Seen, earlier: Seen): boolean =>
  includes(later.state, earlier.state) && !includes(earlier.state, later.state)

/** True only if it is certain that the state has no change after `atMs`. */
function isUnchangedSince({ bucket, top }: State, atMs: number): boolean {
  // A folder with S3 versions (`bucket`) can have a later deletion that `latestMs` no longer shows: a purge or an
  // expiry removes its time from there, although the S3 versions still include the deleted file.
  if (bucket) return false
  return (top?.latestMs ?? 0) <= atMs
}

export const labelOfState = ({ subject }: LockedState): string => `@${subject.toString().slice(-12)}`

export class LockedFolder implements BlockReader {
  readonly id: string
  readonly nodes: Nodes
  /** Oldest first. */
  readonly states: readonly LockedState[]
  readonly #deps: LockedFolderDeps
  readonly #options: Abortable
  /**
   * Blocks created by merging and restoring. They stay in memory, since a private folder's plaintext must not reach the
   * store.
   */
  readonly #createdBlocks = new Map<string, Block>()
  readonly #sealedCids = lazy(() => this.#readSealedCids())

  constructor(deps: LockedFolderDeps, id: string, options: Abortable) {
    this.#deps = deps
    this.#options = options
    this.id = id
    this.states = deps.pool.locks.states(id)

    const put = async (block: Block): Promise<void> => {
      this.#createdBlocks.set(keyOfBlock(block.cid), block)
    }
    this.nodes = new Nodes({ reader: this, writer: { put } }, options)
  }

  /** Throws VERSION_UNAVAILABLE. */
  async get(cid: CID): Promise<Block> {
    const key = keyOfBlock(cid)
    const bytesInMemory = impliedBytes(cid) ?? this.#createdBlocks.get(key)?.bytes
    if (bytesInMemory) return Block.known(cid, bytesInMemory)

    // A private folder's block is stored under the CID of a sealed block. There may be several, or none.
    let storedCids = [cid]
    if (isPrivateId(this.id)) {
      const sealedCids = await this.#sealedCids()
      storedCids = sealedCids.get(key) ?? []
    }

    for (const storedCid of storedCids) {
      const block = await this.#plainBlock(storedCid, cid.code)
      if (block && keyOfBlock(block.cid) === key) return Block.known(cid, block.bytes)
    }

    const why =
      'this machine has only part of that locked state of the folder; try a later time, or another machine that stores the folder'
    throw new FoldersError('VERSION_UNAVAILABLE', why)
  }

  /** Reads a locked state. Undefined if its block is unavailable, cannot be decrypted or is not a state. */
  async read({ subject, seenMs }: LockedState): Promise<Seen | undefined> {
    const block = await this.#plainBlock(subject, codecs.dagCbor)
    try {
      return block && { state: decodeState(block.bytes), seenMs }
    } catch {
      return undefined
    }
  }

  /** The locked snapshots in any of `states`. */
  async snapshots(): Promise<Listed[]> {
    const found = new Map<string, Snapshot>()
    for (const locked of this.states) {
      const seen = await this.read(locked)
      if (!seen) continue

      for (const snapshot of snapshotsOf(seen.state)) {
        if (lockOf(snapshot)) found.set(idOf(snapshot), snapshot)
      }
    }
    return listed([...found.values()])
  }

  /**
   * Merges the states that had arrived by a time, or returns the first state if none had. Later arrivals may be forged,
   * whatever dates they claim.
   */
  async at(atMs: number): Promise<Seen | undefined> {
    const first = await this.#firstReadable(this.states)
    const cutMs = Math.max(atMs, first?.seenMs ?? 0)

    const arrived = await this.#newestArrivedBy(cutMs)
    const found = await this.#withLateArrivals(arrived, cutMs)
    return await this.#merge(found)
  }

  /** For each of the folder's groups (`LockedState.key`), the newest readable state that had arrived by `cutMs`. */
  async #newestArrivedBy(cutMs: number): Promise<Seen[]> {
    const found: Seen[] = []
    for (const ofGroup of Map.groupBy(this.states, ({ key }) => key).values()) {
      const newestFirst = ofGroup.filter(({ seenMs }) => seenMs <= cutMs).reverse()
      const newest = await this.#firstReadable(newestFirst)
      if (newest) found.push(newest)
    }
    return found
  }

  /**
   * Adds the states that were on their way at `cutMs`. For example, a state that was written at 11:59 and arrived at
   * 12:01 belongs to the folder as it was at 12:00. Only arrivals within `lockedStateLagMs` are considered.
   */
  async #withLateArrivals(arrived: readonly Seen[], cutMs: number): Promise<Seen[]> {
    const lagEndMs = cutMs + folderLimits.lockedStateLagMs
    const late = this.states.filter(({ seenMs }) => seenMs > cutMs && seenMs <= lagEndMs)

    const found = [...arrived]
    for (const locked of late) {
      const next = await this.read(locked)
      if (!next) continue

      // A state that was changed after `cutMs` is used only if there is no other.
      const changedMs = changedMsOf(next)
      const isTooNew = changedMs > cutMs
      if (isTooNew && found.length > 0) break

      const hasNewerChanges = found.every((earlier) => changedMsOf(earlier) < changedMs)
      if (hasNewerChanges) found.push(next)
    }
    return found
  }

  /** Merges the states that no other one supersedes, in the order of their arrival. */
  async #merge(found: readonly Seen[]): Promise<Seen | undefined> {
    const latest = found.filter((seen) => !found.some((other) => supersedes(other, seen)))
    const [oldest, ...others] = latest.sort((a, b) => a.seenMs - b.seenMs)
    if (!oldest) return undefined

    let merged = oldest
    for (const { state, seenMs } of others) {
      if (!includes(merged.state, state)) merged = { state: await joinStates(this, merged.state, state), seenMs }
    }
    return merged
  }

  /** The folder's top directory at `how.atMs`. If the state arrived later, the path `names` is rolled back in it. */
  async contentAt(
    { state, seenMs }: Seen,
    names: readonly string[],
    how: Pick<Restoring, 'allows'> & { atMs: number },
  ): Promise<Directory | undefined> {
    if (seenMs <= how.atMs || isUnchangedSince(state, how.atMs)) return state.top

    const restoring = { ...how, omitsUnknown: true, nowMs: seenMs, writer: 'locked' }
    const restored = await restoreState(this, state, names, restoring)
    return restored.state.top
  }

  async #firstReadable(states: readonly LockedState[]): Promise<Seen | undefined> {
    for (const locked of states) {
      const seen = await this.read(locked)
      if (seen) return seen
    }
    return undefined
  }

  /** The plaintext of a block that this machine or another member has. */
  async #plainBlock(cid: CID, code: number): Promise<Block | undefined> {
    const { readable, keys } = this.#deps
    const block = await readable.get(cid, this.#options).catch(() => this.#fetch(cid))
    if (!block || !isSealed(cid)) return block

    const opened = keys.keyFor(this.id, block.bytes)?.open(block.bytes)
    return opened && Block.known(plainCid(opened.digest, code), opened.plain)
  }

  /** Undefined if no member delivers the block. Throws only if aborted, or if the probe fails. */
  async #fetch(cid: CID): Promise<Block | undefined> {
    const { pool, fetcher } = this.#deps
    const options = this.#options
    options.signal?.throwIfAborted()

    const { absent } = await pool.groups.probe([cid], options)
    if (absent.length > 0) return undefined

    await using session = fetcher.session(cid, undefined, { ...options, hints: pool.groups.reachable() })
    return await session.get(cid, options).catch(() => {
      options.signal?.throwIfAborted()
      return undefined
    })
  }

  /** Maps each plaintext block to the sealed blocks that the kept manifests list for it. */
  async #readSealedCids(): Promise<Map<string, CID[]>> {
    const { pool, keys } = this.#deps
    const sealedCids = new Map<string, CID[]>()

    for await (const entries of pool.locks.entries(this.id)) {
      for (const { cid, label } of entries) {
        // A sealed block's label lets a reader with the key derive the digest of the plaintext.
        const digest = label && keys.keyFor(this.id, label)?.digestIn(label)
        if (!digest) continue

        const key = keyOfBlock(plainCid(digest))
        const earlierCids = sealedCids.get(key) ?? []
        if (!earlierCids.some((other) => other.equals(cid))) sealedCids.set(key, [...earlierCids, cid])
      }
    }
    return sealedCids
  }
}
