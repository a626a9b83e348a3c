// One attempt to complete this machine's copy (replica) of a pin or group. Blocks that this machine already stores for
// other pins need no extra space, and are not read again if they were verified for another replica since the last
// damage (src/content/store/whole-dags.ts). For a group, only the blocks that were added since the last verified
// revision are fetched or read. If the store has lost blocks, the group's older blocks are also checked for presence.
//
// "Held" has three meanings in the interfaces used here:
// - On a replica, `isHeld` means that it is complete now, and `wasHeld` that it was complete once, so that fetching it
//   is a repair. The holder updates the replica during a fetch, for example when a block turns out to be missing.
// - On a lease, `isHeld` makes its blocks count against the space that this machine gives to the cluster.
// - On `store.whole`, the cache of complete DAGs, `isHeld` selects the DAGs that were also verified and count as held.
//
// A *group* is a set of blocks that a manifest lists. `replica.verified` is the CID of the last manifest whose blocks
// were all verified here, and is undefined if there is none.

import type { CID } from 'multiformats/cid'
import { linkedController } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import type { FetchSession, Lease } from '../../../core/ports.ts'
import { formatSize } from '../../../core/units.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { Context } from '../context.ts'
import { PinsError } from '../errors.ts'
import { bytesOf, compareManifests, readManifest } from '../groups/manifest.ts'
import { isOfPin, type Pin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { randomDescent } from '../proof.ts'
import type { Reservation } from '../room.ts'
import type { Replica } from './copy-index.ts'
import { noRoom } from './decide.ts'

/** What an attempt gets from the holder, and the callbacks through which it reports. */
export interface Attempt {
  replica: Replica
  signal: AbortSignal
  /** True if the store has lost blocks that may belong to this replica, so that it must be checked again. */
  isDoubted: boolean
  sources(): PeerInfo[]
  /** Reserves capacity. Undefined if the attempt is to wait for space. Throws NO_ROOM. */
  reserve(needBytes: number, lease: Lease): Promise<Reservation | undefined>
  /** Called if the replica needs no space that counts against the capacity. */
  onExempt(): void
  onProgress(doneBytes: number): void
  /** Called when a block of the replica is found missing here. */
  onIncomplete(): Promise<void>
  onDiskFull(needBytes: number): void
  /** Called when the fetched root is complete and stored. `wasReadInFull`: every byte below it was read or received. */
  onComplete(wasReadInFull: boolean): void
}

export async function fetchPin(deps: Context, attempt: Attempt): Promise<void> {
  const { store, fetcher, holdings, room } = deps
  const { replica, signal } = attempt
  const { cid } = replica

  using lease = store.lease(`hold ${cid}`, { isHeld: true })
  // A damaged replica is repaired however full this machine is, since the other copies may be damaged too.
  using reservation = replica.wasHeld
    ? room.reserve(0, lease)
    : await attempt.reserve(await newBytesOf(deps, attempt, lease), lease)
  if (!reservation) return

  const { controller, detach } = linkedController(signal)
  using _detaching = { [Symbol.dispose]: detach }
  const onProgress = ({ phase, done }: { phase: string; done: number }): void => {
    // Progress is reported only when a block must be fetched, so the replica is incomplete.
    void attempt.onIncomplete()
    if (phase !== 'fetching') return

    attempt.onProgress(Math.min(done, replica.sizeBytes))
    const { bytes } = session.report()
    if (bytes > replica.sizeBytes) controller.abort(largerThanStated(replica))
    else if (!reservation.noteReceived(bytes) && !replica.wasHeld)
      controller.abort(new PinsError('NO_ROOM', noRoom(replica.sizeBytes, room)))
  }

  await using session = fetcher.session(cid, lease, { hints: attempt.sources(), background: true, signal, onProgress })
  const options = { signal: controller.signal }
  // The local blocks of an incomplete replica may be corrupt, so they are reread and verified. `shortcuts` lets the
  // fetch skip DAGs that were recently found complete. If it rereads, it may skip only those that were also verified.
  const wasIncompleteAtStart = !replica.isHeld
  using shortcuts = store.whole?.shortcuts({ isHeld: wasIncompleteAtStart })

  try {
    // Check one random block: that reveals widespread corruption, and reading every replica in full would take too
    // long.
    if (replica.isHeld) await randomDescent(deps, cid, (block) => session.get(block, options))

    // Received blocks are verified on arrival. `rereads` also verifies the blocks that were already here.
    await session.fetchDag(cid, { ...options, rereads: wasIncompleteAtStart, shortcuts })

    // If a block of a complete replica turned out to be missing, others may be corrupt, so verify them all.
    const hasBecomeIncomplete = !wasIncompleteAtStart && !replica.isHeld
    if (hasBecomeIncomplete) await session.fetchDag(cid, { ...options, rereads: true })
    controller.signal.throwIfAborted()
  } catch (error) {
    if (!controller.signal.aborted && !replica.wasHeld) {
      await holdings.keepPartial(replica, cid).catch(logged(deps.log, 'keep a partial copy'))
    }
    throw error
  }

  // The replica counts as incomplete until `holdings.complete`. If it does, one of the two fetches above has reread it.
  // Only the first of them may have skipped parts.
  const wasReread = !replica.isHeld
  const hasRereadSkippedParts = wasIncompleteAtStart && shortcuts?.wereTaken
  const wasReadInFull = wasReread && !hasRereadSkippedParts

  await holdings.complete(replica)
  if (replica.isHeld) reservation.keep()
  attempt.onComplete(wasReadInFull)
}

/**
 * The space that a pin needs. If space is short, blocks already held for other pins are subtracted, which requires
 * fetching the DAG's nodes but not its leaves.
 */
async function newBytesOf(deps: Context, attempt: Attempt, lease: Lease): Promise<number> {
  const { store, fetcher, measure, room } = deps
  const { replica, signal } = attempt
  if (room.verdict(replica.sizeBytes) === 'fits') return replica.sizeBytes
  // Fetch the nodes under a separate lease, so that they do not count as held if the pin is refused.
  using measuring = store.lease(`look at ${replica.cid}`)
  await using session = fetcher.session(replica.cid, measuring, { hints: attempt.sources(), background: true, signal })

  const mostBytes = replica.pin.series && (await extensionBytesOf(deps, attempt, session))
  if (mostBytes !== undefined && room.verdict(mostBytes) === 'fits') return mostBytes

  await using writer = store.writer(lease)
  // `measure` adds up the sizes that this reader returns: every node, and only those leaves that are already held.
  // Subtracting the nodes that are not held leaves the held bytes.
  let nodeBytes = 0
  const reader = {
    get: async (cid: CID) => {
      const block = await session.get(cid, { signal })
      if (store.heldSizeOf(cid) === 0) nodeBytes += block.bytes.byteLength
      return block
    },
    sizeOf: (cid: CID) => {
      const sizeBytes = store.heldSizeOf(cid)
      // Lease the block, since a garbage collection may be about to delete it.
      if (sizeBytes > 0) writer.touch(cid)
      return sizeBytes
    },
  }

  const knownBytes = await measure(replica.cid, { reader, signal })
  await writer.flush({ signal })

  const heldBytes = knownBytes - nodeBytes
  return replica.sizeBytes - heldBytes
}

/** The most space that a pin needs beyond the DAGs that are known to be held. Only its new nodes are read. */
async function extensionBytesOf(deps: Context, { replica, signal }: Attempt, session: FetchSession): Promise<number> {
  const { store } = deps
  let mostBytes = 0
  const count = (cid: CID): undefined => {
    if (store.heldSizeOf(cid) === 0) mostBytes += store.sizeOf(cid) ?? limits.blockBytesMax
  }

  const readable = { has: () => true, get: (cid: CID) => session.get(cid, { signal }) }
  const skips = (node: CID): boolean => store.whole?.has(node, { isHeld: true }) === true
  await walkBlocks({ ...deps, readable }, replica.cid, count, { skips, signal })
  return mostBytes
}

export async function fetchGroup(deps: Context, attempt: Attempt): Promise<void> {
  const { store, fetcher } = deps
  const { replica, signal } = attempt
  // The replica may move on to a newer revision during the fetch. This attempt completes the current one.
  const { cid: root, sizeBytes, pin } = replica

  // For a folder, blocks that are only in the user's files are copied into the store, because the replica must survive
  // an edit of those files. A pin that was added by reference keeps relying on its file.
  const copiesReferences = !isOfPin(replica.key)
  const isHere = (cid: CID): boolean => store.has(cid) && !(copiesReferences && store.isReference?.(cid))

  using lease = store.lease(`hold ${replica.key}`, { isHeld: !replica.isPreferred })
  using progress = new GroupProgress(attempt, sizeBytes)
  const onProgress = (): void => progress.note(session.report().bytes)
  await using session = fetcher.session(root, lease, { hints: attempt.sources(), background: true, signal, onProgress })

  // Find out which blocks are needed.
  const { added, lost, hasRemovals } = await workFor(deps, attempt, { session, root, isHere })
  if (bytesOf(added) + bytesOf(lost) > sizeBytes) throw largerThanStated(replica)
  if (lost.length > 0) await attempt.onIncomplete()
  const { here = [], absent = [] } = Object.groupBy(added, ({ cid }) => (isHere(cid) ? 'here' : 'absent'))

  // Make room for them.
  const isReplacing = hasRemovals && added.length + lost.length > 0
  if (isReplacing) await releaseDroppedBlocks(deps, replica, root)
  using _space = await claimDisk(deps, attempt, () => bytesOf(absent.filter(({ cid }) => !isHere(cid))))
  using reservation = await reserveForGroup(deps, attempt, { added, lease })
  if (!reservation) return

  // Fetch them, and record the revision as complete.
  const missing = [...absent, ...lost]
  progress.start({ reservation, manifestBytes: session.report().bytes, missingBytes: bytesOf(missing) })
  const options = { copiesReferences, signal: progress.signal }
  await fetchBlocks(deps, replica, { session, root, missing, here }, options)
  await completeGroup(deps, attempt, { root, pin, reservation })
}

/**
 * Releases the blocks that the revision `root` has dropped, since the new blocks may not fit otherwise. The dropped
 * blocks are thus freed even if the fetch never succeeds.
 */
async function releaseDroppedBlocks({ holdings, room }: Context, replica: Replica, root: CID): Promise<void> {
  const hasReleased = await holdings.keepPartial(replica, root, { alone: true })
  if (!hasReleased) return

  room.noteReleased()
  room.collect()
}

/** Fetches the `missing` blocks and verifies those that are `here`. After a failure it keeps what has arrived. */
async function fetchBlocks(
  { holdings, log }: Context,
  replica: Replica,
  { session, root, missing, here }: { session: FetchSession; root: CID; missing: Entry[]; here: Entry[] },
  options: { copiesReferences: boolean; signal: AbortSignal },
): Promise<void> {
  const cidsOf = (entries: readonly Entry[]): CID[] => entries.map(({ cid }) => cid)

  try {
    await session.fetchAll(cidsOf(missing), options)
    await session.fetchAll(cidsOf(here), { ...options, rereads: true })
  } catch (error) {
    if (!options.signal.aborted) await holdings.keepPartial(replica, root).catch(logged(log, 'keep a partial copy'))
    throw error
  }
}

async function completeGroup(
  { holdings, room }: Context,
  attempt: Attempt,
  { root, pin, reservation }: { root: CID; pin: Pin; reservation: Reservation },
): Promise<void> {
  const { replica } = attempt
  const isAlreadyComplete = replica.isHeld && root.equals(replica.cid) && !holdings.hasPartial(replica)
  if (isAlreadyComplete) {
    reservation.keep()
    return
  }

  // Without an earlier verified manifest, every block counted as added, and so was fetched or reread.
  const wasReadInFull = !replica.verified
  await holdings.complete(replica, pin)
  reservation.keep()

  if (replica.pin.group?.rewrites) {
    room.noteReleased()
    room.collect()
  }

  attempt.onComplete(wasReadInFull)
}

/** The part of a group's fetch that follows its manifest. */
interface Transfer {
  reservation: Reservation
  /** What the session had received before the transfer began. */
  manifestBytes: number
  missingBytes: number
}

/** Reports the progress of a group's fetch, and aborts `signal` if more arrives than the group's stated size. */
class GroupProgress implements Disposable {
  readonly #attempt: Attempt
  readonly #sizeBytes: number
  readonly #linked: ReturnType<typeof linkedController>
  /** Undefined while the manifest is fetched, which does not count as progress. */
  #transfer: Transfer | undefined

  constructor(attempt: Attempt, sizeBytes: number) {
    this.#attempt = attempt
    this.#sizeBytes = sizeBytes
    this.#linked = linkedController(attempt.signal)
  }

  get signal(): AbortSignal {
    return this.#linked.controller.signal
  }

  start(transfer: Transfer): void {
    this.#transfer = transfer
  }

  /** `sessionBytes`: all that the session has received so far. */
  note(sessionBytes: number): void {
    if (!this.#transfer) return

    const { reservation, manifestBytes, missingBytes } = this.#transfer
    const receivedBytes = sessionBytes - manifestBytes
    const presentBytes = this.#sizeBytes - missingBytes
    this.#attempt.onProgress(Math.min(this.#sizeBytes, presentBytes + receivedBytes))
    reservation.noteReceived(receivedBytes)

    const isTooLarge = receivedBytes > this.#sizeBytes + limits.blockBytesMax
    if (isTooLarge) this.#linked.controller.abort(largerThanStated(this.#attempt.replica))
  }

  [Symbol.dispose](): void {
    this.#linked.detach()
  }
}

interface Work {
  /** Blocks that have not been verified here yet. */
  added: readonly Entry[]
  /** Blocks that were verified earlier and have been lost since. */
  lost: readonly Entry[]
  /** True if, since the last verified revision, blocks were removed from the manifest or moved between its sections. */
  hasRemovals: boolean
}

async function workFor(
  { store, holdings }: Context,
  { replica, signal, ...attempt }: Attempt,
  { session, root, isHere }: { session: FetchSession; root: CID; isHere: (cid: CID) => boolean },
): Promise<Work> {
  // Blocks may be missing if the store has lost some, or if an earlier fetch was left unfinished.
  const isDoubted = attempt.isDoubted || holdings.hasPartial(replica)
  // The old manifest may be among them. If it cannot be read, forget it, so that every block counts as added.
  if (isDoubted && replica.verified && !replica.verified.equals(root))
    await readManifest(store, replica.verified, { signal }).catch(() => holdings.unverify(replica))

  const { verified } = replica
  const difference = await compareManifests(session, verified, root, { signal })
  const added = difference.added.live
  const hasRemovals = Object.values(difference.removed).some(({ length }) => length > 0)
  if (!isDoubted || !verified) return { added, lost: [], hasRemovals }

  const addedBlocks = new Set(added.map(({ cid }) => keyOfBlock(cid)))
  const { live } = await readManifest(session, root, { signal })
  const lost = live.filter(({ cid }) => !isHere(cid) && !addedBlocks.has(keyOfBlock(cid)))
  return { added, lost, hasRemovals }
}

/** Reserves disk space, waiting for other downloads if the blocks do not fit beside them. Throws NO_ROOM. */
export async function claimDisk(
  { room, pendingWrites }: Context,
  attempt: Attempt,
  absentBytes: () => number,
): Promise<Disposable | undefined> {
  // The need is computed again after each wait, since another download may have brought some of the blocks.
  for (let bytes = absentBytes(); bytes > 0; bytes = absentBytes()) {
    const diskBytes = await room.diskFreeBytes()
    if (bytes > diskBytes) {
      attempt.onDiskFull(bytes)
      throw new PinsError(
        'NO_ROOM',
        `the copy needs ${formatSize(bytes)} more, and the disk has ${formatSize(diskBytes)} free`,
      )
    }

    if (!pendingWrites || bytes + pendingWrites.bytes <= diskBytes) return pendingWrites?.add(bytes)
    await pendingWrites.nextEnd(attempt)
  }
  return undefined
}

async function reserveForGroup(
  { store, room }: Context,
  attempt: Attempt,
  { added, lease }: { added: readonly Entry[]; lease: Lease },
): Promise<Reservation | undefined> {
  const { isPreferred, wasHeld, verified } = attempt.replica
  const needBytes = bytesOf(added.filter(({ cid }) => store.heldSizeOf(cid) === 0))
  const isRepair = wasHeld && !verified
  if (!isPreferred && !isRepair && needBytes > 0) return await attempt.reserve(needBytes, lease)

  attempt.onExempt()
  return room.reserve(0, lease)
}

function largerThanStated({ sizeBytes }: Replica): PinsError {
  const why = `the content is larger than the ${formatSize(sizeBytes)} recorded in its pin; unpin it, and pin it again`
  return new PinsError('PIN_INVALID', why)
}
