// Brings a holder to a group's current manifest. Only blocks that were added since the last verified revision are fetched
// or read; after a loss the manifest is also compared with the catalog, without reading any block.
import type { CID } from 'multiformats/cid'
import { linkedController } from '../../base/abort.ts'
import { keyOfBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { FetchSession, Lease } from '../../core/ports.ts'
import { formatSize } from '../../core/units.ts'
import { PinsError } from '../errors.ts'
import { type FetchDeps, moreThanSaid, reserve } from '../fetch-whole.ts'
import { isOfPin } from '../group-keys.ts'
import type { HeldPin } from '../held-pin.ts'
import type { Reservation } from '../room.ts'
import type { Entry } from '../sealing.ts'
import { bytesOf, compareManifests, readManifest } from './manifest.ts'

interface Work {
  /** Not verified here yet. */
  added: readonly Entry[]
  /** Verified earlier, and gone since. */
  lost: readonly Entry[]
  /** The verified revision lists blocks that this one does not, or lists them in another section. */
  hasRemovals: boolean
}

/** `isDoubted`: the store has lost some block. Throws NO_ROOM, PIN_INVALID, and what fetching throws. */
export async function fetchGroup(
  deps: FetchDeps,
  held: HeldPin,
  { isDoubted, signal }: { isDoubted: boolean; signal: AbortSignal },
): Promise<void> {
  const { store, fetcher, holdings } = deps
  const { cid: root, sizeBytes, pin } = held
  // A folder's copy must survive an edit of the user's file. A pin that was added by reference relies on that file.
  const copiesReferences = !isOfPin(held.key)
  const isHere = (cid: CID): boolean => store.has(cid) && !(copiesReferences && store.isReference?.(cid))
  using lease = store.lease(`hold ${held.key}`, { isHeld: !held.isPreferred })
  const { controller, detach } = linkedController(signal)
  using _detaching = { [Symbol.dispose]: detach }
  const options = { copiesReferences, signal: controller.signal }
  let onBytes = (_bytes: number): void => {}
  const onProgress = (): void => onBytes(session.report().bytes)
  await using session = fetcher.session(root, lease, { hints: deps.hints(), background: true, signal, onProgress })
  const how = { session, root, isDoubted: isDoubted || holdings.hasPartial(held), isHere, signal }
  const { added, lost, hasRemovals } = await workFor(deps, held, how)
  if (bytesOf(added) + bytesOf(lost) > sizeBytes) throw moreThanSaid(held)
  if (lost.length > 0) await deps.onIncomplete()
  const { here = [], absent = [] } = Object.groupBy(added, ({ cid }) => (isHere(cid) ? 'here' : 'absent'))
  const comingBytes = bytesOf(absent) + bytesOf(lost)
  // Purged blocks must go even if the new ones never fit, and their space may be what those need.
  if (hasRemovals && added.length + lost.length > 0 && (await holdings.keepPartial(held, root, { alone: true }))) {
    deps.room.letGo()
    deps.room.collect()
  }
  using reservation = await roomFor(deps, held, { added, absentBytes: bytesOf(absent), lease, signal })
  if (!reservation) return
  const manifestBytes = session.report().bytes
  onBytes = (bytes) => {
    const came = bytes - manifestBytes
    held.doneBytes = Math.min(sizeBytes, sizeBytes - comingBytes + came)
    reservation.came(came)
    if (came > sizeBytes + limits.blockBytesMax) controller.abort(moreThanSaid(held))
  }
  const cidsOf = (entries: readonly Entry[]): CID[] => entries.map(({ cid }) => cid)
  try {
    await session.bringAll(cidsOf([...absent, ...lost]), options)
    // What arrives is verified as it comes. What was here before may have rotted since it was written.
    await session.bringAll(cidsOf(here), { ...options, rereads: true })
  } catch (error) {
    if (!controller.signal.aborted) await holdings.keepPartial(held, root).catch(() => {})
    throw error
  }
  if (!held.verified) held.readAtMs = deps.clock.monotonicMs()
  if (held.isHeld && root.equals(held.cid) && !holdings.hasPartial(held)) return reservation.keep()
  await holdings.complete(held, root, pin)
  reservation.keep()
  if (held.pin.group?.rewrites) {
    deps.room.letGo()
    deps.room.collect()
  }
  deps.report(held)
}

async function workFor(
  { store, holdings }: FetchDeps,
  held: HeldPin,
  how: { session: FetchSession; root: CID; isDoubted: boolean; isHere: (cid: CID) => boolean; signal: AbortSignal },
): Promise<Work> {
  const { session, root, isDoubted, isHere, signal } = how
  if (isDoubted && held.verified && !held.verified.equals(root))
    await readManifest(store, held.verified, { signal }).catch(() => holdings.unverify(held))
  const { verified } = held
  const difference = await compareManifests(session, verified, root, { signal })
  const added = difference.added.live
  const hasRemovals = Object.values(difference.removed).some(({ length }) => length > 0)
  if (!isDoubted || !verified) return { added, lost: [], hasRemovals }
  const isAdded = new Set(added.map(({ cid }) => keyOfBlock(cid)))
  const { live } = await readManifest(session, root, { signal })
  return { added, lost: live.filter(({ cid }) => !isHere(cid) && !isAdded.has(keyOfBlock(cid))), hasRemovals }
}

async function roomFor(
  deps: FetchDeps,
  held: HeldPin,
  {
    added,
    absentBytes,
    lease,
    signal,
  }: { added: readonly Entry[]; absentBytes: number; lease: Lease; signal: AbortSignal },
): Promise<Reservation | undefined> {
  const { store, room } = deps
  const diskBytes = absentBytes > 0 ? await room.diskFreeBytes() : 0
  if (absentBytes > diskBytes) {
    deps.onDiskFull(absentBytes)
    const why = `it needs ${formatSize(absentBytes)} more here, and the disk has ${formatSize(diskBytes)} free`
    throw new PinsError('NO_ROOM', why)
  }
  const needBytes = bytesOf(added.filter(({ cid }) => store.heldSizeOf(cid) === 0))
  // What was here before comes back, however full it is here: others may have lost theirs too.
  const isRepair = held.wasHeld && !held.verified
  if (!held.isPreferred && !isRepair && needBytes > 0) return await reserve(deps, held, { needBytes, lease, signal })
  if (held.isFull) Object.assign(held, { isFull: false, why: undefined })
  return room.reserve(0, lease)
}
