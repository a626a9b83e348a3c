// Stages commits: provisionally stores their blocks, for this machine and for others. A folder's blocks are normally
// replicated in *groups*, but those take about a second to confirm a change. So a commit is acknowledged as soon as a
// majority of machines has staged it.
//
// A commit's *manifests* list its blocks. The folder's *register* (register.ts) is the record that lists the manifests
// of the commits whose blocks are not in groups yet. A staged manifest and its blocks are kept until the register stops
// listing it, or the folder is removed. Manifests that were never committed expire, as do abandoned ones of private
// folders.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { hasAllListed } from '../../content/pins/pool.ts'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { PendingWrites } from '../../content/store/pending-writes.ts'
import { Block, keyOfBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, Fetcher, HeldBytes, Lease, Membership } from '../../core/ports.ts'
import type { NamedRoots, RootsChange } from '../../core/roots.ts'
import { bytes, cid, count, flag, list, maybe, message, row, sentence, type TypeOf, text } from '../../core/shapes.ts'
import { counted, formatSize } from '../../core/units.ts'
import { FoldersError } from '../errors.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { manifestsIn, type Register, registerPrefix } from './register.ts'
import { mentions, type RegisterDeps, readRegister } from './register-record.ts'
import { fateOf, type Staged } from './staged-fate.ts'
import { CommitRoom } from './staging-room.ts'

export const stagingProtocol = '/potluck/staging/1'

const request = row('request', {
  id: text('folder', limits.folderWriterCharactersMax),
  manifests: list('list of manifests', cid('manifest'), commitLimits.manifestsMax),
  /** The size of the file content. A change without content is accepted even by a full machine. */
  contentBytes: count('size'),
  /** Some or all of the blocks; the rest is fetched. */
  blocks: list(
    'list of blocks',
    row('block', { cid: cid('CID'), bytes: bytes('block', limits.blockBytesMax) }),
    commitLimits.pushedBlocksMax,
  ),
  mayUseReserve: flag,
  /**
   * The states before and after a small edit that is sent directly (replication/pushes.ts). Such a request has no
   * manifests: the receiver merges the new state, which then keeps the blocks.
   */
  edit: maybe(row('edit', { base: cid('state'), state: cid('state') })),
})
export type StageRequest = TypeOf<typeof request>

const bounds = {
  bytesMax: limits.callBytesMax,
  refuse: (what: string) => new FoldersError('FOLDER_INVALID', `a message about staging has ${what}`),
}
export const stageRequests = message(request, bounds)
export const stageAnswers = message(
  row('answer', {
    /** Why the blocks were not staged. */
    noRoom: maybe(sentence('reason', 512)),
    /** True if later requests to this machine may include `blocks`. */
    takesBlocks: flag,
    /** For an `edit`: the new state, if this machine has stored it. */
    receipt: maybe(cid('state')),
  }),
  bounds,
)

export interface StagingDeps extends RegisterDeps {
  store: BlockStore & Pick<HeldBytes, 'heldBytes'> & { readonly pins: NamedRoots }
  /** Tells other writers of the room that a fetch is about to take. */
  pending: Pick<PendingWrites, 'add'>
  fetcher: Fetcher
  membership: Membership
  /** How many more bytes of a folder this machine can store. */
  freeBytes: (id: string) => Promise<number>
  /**
   * Makes this machine move a folder's staged commits into its groups, in place of their author. Returns false if the
   * folder has been removed.
   */
  adopt: (id: string, register: Register, signal: AbortSignal) => Promise<boolean>
  /** Requests a garbage collection. */
  onReleased: () => void
  /** Measures elapsed time across restarts, in a way that a jump of the wall clock cannot advance. */
  passed: Pick<PassedTime, 'expiredBeforeMs'>
  clock: Clock
  log: Log
}

/** All metadata of a staged manifest is encoded in the name of its root, so that staging takes one write. */
const prefix = 'staged/'
const nameOf = ({ id, manifest, atMs, contentBytes }: Staged): string =>
  `${prefix}${atMs}/${contentBytes}/${manifest}/${id}`

export class Staging extends WakeableWorker implements Disposable {
  readonly name = 'keeping recent commits'
  readonly #deps: StagingDeps
  readonly #staged = new Set<Staged>()
  /** Ends the watch of a folder's register. Only members with staged manifests watch, as each is sent every commit. */
  readonly #watches = new Map<string, () => void>()
  readonly #room: CommitRoom

  constructor(deps: StagingDeps) {
    super()
    this.#deps = deps
    this.#room = new CommitRoom(deps, this.#staged)

    for (const name of deps.store.pins.names(prefix)) {
      const [atMs, contentBytes, manifest = '', ...id] = name.slice(prefix.length).split('/')
      this.#staged.add({
        id: id.join('/'),
        manifest: CID.parse(manifest),
        atMs: Number(atMs),
        sinceMs: deps.clock.monotonicMs(),
        contentBytes: Number(contentBytes),
      })
    }
    for (const { id } of this.#staged) this.#watch(id)
  }

  [Symbol.dispose](): void {
    for (const stop of this.#watches.values()) stop()
  }

  #watch(id: string): void {
    if (this.#watches.has(id)) return

    const stop = this.#deps.records.watch(registerPrefix + id, (found) =>
      this.#noteCommitted((manifest) => mentions(this.#deps, found, manifest)),
    )
    this.#watches.set(id, stop)
  }

  #endUnusedWatches(): void {
    const used = new Set(this.#staged.values().map(({ id }) => id))

    for (const [id, stop] of this.#watches) {
      if (used.has(id)) continue
      stop()
      this.#watches.delete(id)
    }
  }

  status(): string {
    return `keeps ${counted(this.#staged.size, 'manifest')} until groups have their blocks`
  }

  /**
   * Fetches the blocks from the machine `from` and keeps them. Returns undefined once they are durable, or the reason
   * why there is no room.
   */
  async stage(
    stageRequest: StageRequest,
    from: PeerId,
    { signal, writer }: Abortable & Pick<RootsChange, 'writer'>,
  ): Promise<string | undefined> {
    const { store, pending, fetcher, membership } = this.#deps
    const { manifests, contentBytes } = stageRequest

    const freeBytes = contentBytes > 0 ? await this.#room.freeBytesFor(stageRequest) : 0
    const usableBytes = this.#room.usableBytes(freeBytes, stageRequest)
    if (contentBytes > usableBytes)
      return `the write needs ${formatSize(contentBytes - usableBytes)} more space than one machine has available for this folder`

    this.#room.incomingBytes += contentBytes
    try {
      using lease = store.lease('staging')
      if (from !== membership.self) {
        const isStaged = await this.#stageFromSentBlocks(stageRequest, lease, { signal })
        if (isStaged) return undefined

        using _ = pending.add('replica', contentBytes)
        const hints = [{ peer: from, addresses: membership.member(from)?.addresses ?? [] }]
        await using session = fetcher.session(manifests[0]!, lease, { hints, signal })
        await session.fetchAll(manifests, { copiesReferences: true, signal })
      }
      await this.keep(stageRequest, writer)
      return undefined
    } finally {
      this.#room.incomingBytes -= contentBytes
    }
  }

  /** Stores the blocks sent with a request. If none is missing, it also keeps the manifest and returns true. */
  async #stageFromSentBlocks(stageRequest: StageRequest, lease: Lease, options: Abortable): Promise<boolean> {
    const { manifests, blocks } = stageRequest
    if (blocks.length === 0) return false

    await using writer = this.#deps.store.writer(lease)
    const given = new Map(blocks.map(({ cid, bytes }) => [keyOfBlock(cid), Block.verify(cid, bytes)]))
    for (const block of given.values()) await writer.put(block, options)

    const isComplete = manifests.length === 1 && (await hasAllListed(manifests[0]!, given))
    if (isComplete) await this.keep(stageRequest, writer)
    else await writer.flush(options)
    return isComplete
  }

  /** Protects manifests whose blocks are already stored from garbage collection, without checking for room. */
  async keep({ id, manifests, contentBytes }: StageRequest, writer?: RootsChange['writer']): Promise<void> {
    const { store, clock } = this.#deps
    const atMs = Math.max(0, Math.round(clock.nowMs()))
    const sinceMs = clock.monotonicMs()

    const keepOne = async (root: CID, at: number): Promise<void> => {
      // Only the first manifest carries the size, so that the content is counted once.
      const staged = { id, manifest: root, atMs, sinceMs, contentBytes: at === 0 ? contentBytes : 0 }
      await store.pins.keep(nameOf(staged), root, { writer })
      this.#watch(id)
      this.#staged.add(staged)
      // With nothing staged, the worker has chosen its longest pause.
      if (this.#staged.size === 1) this.wake()
    }

    await Promise.all(manifests.map(keepOne))
  }

  /** Marks the staged manifests that the register lists as committed. */
  noteListed(register: Register): void {
    // The order does not affect the result. Searching from the end finds an author's newest manifests sooner.
    const listed = manifestsIn(register).reverse()
    this.#noteCommitted((manifest) => listed.some((other) => sameBytes(other.bytes, manifest.bytes)))
  }

  #noteCommitted(isListed: (manifest: CID) => boolean): void {
    for (const staged of this.#staged) staged.isCommitted ||= isListed(staged.manifest)
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { log } = this.#deps
    // Before the sweep, so that a watch outlasts a short pause between commits.
    this.#endUnusedWatches()

    const { firstMs: shortestPauseMs, mostMs: longestPauseMs } = commitTimes.sweep

    // Leave the manifests that were staged just now for the next sweep.
    const minimumAgeMs = shortestPauseMs / 2
    const due = [...this.#staged].filter((staged) => this.#ageOf(staged) >= minimumAgeMs)
    for (const [id, ofFolder] of Map.groupBy(due, ({ id }) => id)) {
      await this.#sweep(id, ofFolder, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        log.debug(`the recent commits of ${id} cannot be released yet: ${sentenceOf(error)}`)
      })
    }

    // Pause for a quarter of the youngest manifest's age, so that sweeps become rare once only old ones remain.
    let delayMs: number = longestPauseMs
    for (const staged of this.#staged) delayMs = Math.min(delayMs, this.#ageOf(staged) / 4)
    return { next: 'later', delayMs: Math.max(shortestPauseMs, delayMs) }
  }

  #ageOf({ atMs }: Staged): number {
    return Math.abs(this.#deps.clock.nowMs() - atMs)
  }

  /** Releases those of a folder's `due` manifests that are no longer needed. */
  async #sweep(id: string, due: Staged[], signal: AbortSignal): Promise<void> {
    const { store, adopt, onReleased } = this.#deps
    // Collect these before the read: a manifest that is committed during the read may be missing from its result.
    const listedBefore = new Set(due.filter(({ isCommitted }) => isCommitted))
    const { register } = await readRegister(this.#deps, id, { signal })
    this.noteListed(register)

    // A manifest that stays listed for long is an orphan: its author has not moved its blocks into the groups. This
    // machine then takes over.
    const listedNow = new Set(manifestsIn(register).map(String))
    const isListed = ({ manifest }: Staged): boolean => listedNow.has(manifest.toString())
    const hasOrphan = due.some((staged) => isListed(staged) && this.#ageOf(staged) >= commitTimes.orphanMs)
    let isFolderRemoved = false
    if (hasOrphan) {
      const isAdopted = await adopt(id, register, signal)
      isFolderRemoved = !isAdopted
    }

    const largestBytes = Math.max(...due.map(({ contentBytes }) => contentBytes))
    const slowestTransferMs = largestBytes / commitLimits.bytesPerMsMin
    const byFate = Object.groupBy(due, (staged) => {
      const listing = { isListed: isListed(staged), wasListed: listedBefore.has(staged) }
      return fateOf(this.#deps, staged, { ...listing, register, isFolderRemoved, slowestTransferMs })
    })

    const { ended = [], grouped = [], expired = [] } = byFate
    await store.pins.release(ended.map(nameOf), { kind: 'ended' })
    await store.pins.release(grouped.map(nameOf), { kind: 'grouped' })
    await store.pins.release(expired.map(nameOf), { kind: 'expired' })

    const released = [...ended, ...grouped, ...expired]
    for (const staged of released) this.#staged.delete(staged)

    // If a manifest is not known to have been committed, its blocks may be in no group, and so may be garbage now.
    const hasReleasedUncommitted = released.some((staged) => !listedBefore.has(staged))
    if (hasReleasedUncommitted) onReleased()
  }
}
