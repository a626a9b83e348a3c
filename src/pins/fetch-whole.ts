// Fetches a whole pin for a holder, and finds room for what a holder is about to fetch.
// Much of it may be here already, as a part of other pins; only the rest needs room.

import type { CID } from 'multiformats/cid'
import { linkedController } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import { limits } from '../core/limits.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import type { BlockStore, Fetcher, HeldBytes, Lease, Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { formatSize } from '../core/units.ts'
import type { Custody } from './custody/custody.ts'
import { PinsError } from './errors.ts'
import type { HeldPin } from './held-pin.ts'
import type { Holdings } from './holdings.ts'
import type { PinRecords, PinsDeps } from './ports.ts'
import { anyBlock, type ProofDeps } from './proof.ts'
import type { Reservation, Room } from './room.ts'
import { oldestTrash } from './trash.ts'

export interface FetchDeps extends Pick<ProofDeps, 'linksOf' | 'random'> {
  records: Pick<PinRecords, 'get'>
  store: BlockStore & HeldBytes
  fetcher: Fetcher
  measure: PinsDeps['measure']
  holdings: Holdings
  room: Room
  custody: Pick<Custody, 'isActive'>
  clock: Clock
  report: (held: HeldPin) => void
  hints: () => PeerInfo[]
  drop: (held: HeldPin) => Promise<void>
  /** A block turned out to be missing here. */
  onIncomplete: () => Promise<void>
  /** The disk has less free space than this. */
  onDiskFull: (needBytes: number) => void
}

export async function fetchWhole(deps: FetchDeps, held: HeldPin, signal: AbortSignal): Promise<void> {
  const { store, fetcher, holdings, room } = deps
  using lease = store.lease(`hold ${held.cid}`, { isHeld: true })
  using reservation = await reserveWhole(deps, held, lease, signal)
  if (!reservation) return
  const { controller: tooLarge, detach } = linkedController(signal)
  const onProgress = ({ phase, done }: { phase: string; done: number }) => {
    // Somebody is asked for a block, and so it is not here.
    void deps.onIncomplete()
    if (phase !== 'fetching') return
    held.doneBytes = Math.min(done, held.sizeBytes)
    const { bytes } = session.report()
    // Whoever pinned it may have lied.
    if (bytes > held.sizeBytes) tooLarge.abort(moreThanSaid(held))
    else if (!reservation.came(bytes) && !held.wasHeld)
      tooLarge.abort(new PinsError('NO_ROOM', noRoom(held.sizeBytes, room)))
  }
  await using session = fetcher.session(held.cid, lease, { hints: deps.hints(), background: true, signal, onProgress })
  try {
    // Where much has rotted any block shows it; to read everything of all that is held would take too long.
    if (held.isHeld) await anyBlock(deps, { cid: held.cid }, (cid) => session.get(cid, { signal: tooLarge.signal }))
    await session.fetchDag(held.cid, { signal: tooLarge.signal })
    // What came now was checked as it came. What was here before may have rotted, or gone with a file, since it was written.
    if (!held.isHeld) {
      if (session.report().bytes < held.sizeBytes)
        await session.fetchDag(held.cid, { signal: tooLarge.signal, rereads: true })
      held.readAtMs = deps.clock.monotonicMs()
    }
    tooLarge.signal.throwIfAborted()
  } catch (error) {
    if (!tooLarge.signal.aborted && !held.wasHeld) await holdings.keepPartial(held, held.cid).catch(() => {})
    throw error
  } finally {
    detach()
  }
  await holdings.complete(held)
  if (held.isHeld) reservation.keep()
  deps.report(held)
}

async function reserveWhole(
  deps: FetchDeps,
  held: HeldPin,
  lease: Lease,
  signal: AbortSignal,
): Promise<Reservation | undefined> {
  const { room } = deps
  // What was here before comes back, however full it is here: others may have lost theirs too.
  if (held.wasHeld) return room.reserve(0, lease)
  let needBytes = held.sizeBytes
  if (room.verdict(needBytes) !== 'fits') needBytes -= await bytesHere(deps, held, lease, signal)
  return await reserve(deps, held, { needBytes, lease, signal })
}

/** Room for so many new bytes; undefined if it may become free, and is waited for. Throws NO_ROOM. */
export async function reserve(
  deps: FetchDeps,
  held: HeldPin,
  { needBytes, lease, signal }: { needBytes: number; lease: Lease; signal: AbortSignal },
): Promise<Reservation | undefined> {
  const { room, clock, report } = deps
  let verdict = room.verdict(needBytes)
  if (verdict === 'full' && (await emptyTrash(deps, needBytes, signal))) verdict = 'later'
  const nowMs = clock.monotonicMs()
  held.waits = verdict === 'later' ? held.waits + 1 : 0
  // By looks, not by the clock: while this peer sleeps nothing comes, and nothing is collected.
  if (verdict === 'full' || held.waits * times.roomRetryMs > times.roomWaitMs)
    throw new PinsError('NO_ROOM', noRoom(needBytes, room))
  if (verdict === 'later') {
    held.retryAtMs = nowMs + times.roomRetryMs
    return undefined
  }
  if (held.isFull) {
    Object.assign(held, { isFull: false, why: undefined })
    report(held)
  }
  return room.reserve(needBytes, lease)
}

/** What is in the trash goes when there is no room for something else. True if some went. */
async function emptyTrash(deps: FetchDeps, needBytes: number, signal: AbortSignal): Promise<boolean> {
  const { room } = deps
  // A member could otherwise remove a pin and then fill its holders.
  const trash = needBytes > room.capacity || deps.custody.isActive ? [] : await oldestTrash(deps, needBytes, { signal })
  for (const held of trash) await deps.drop(held)
  if (trash.length > 0) room.collect()
  return trash.length > 0
}

/** Bytes of it that are held here already, since they are in other pins too. Only its nodes are fetched for that. */
async function bytesHere(deps: FetchDeps, held: HeldPin, lease: Lease, signal: AbortSignal): Promise<number> {
  const { store, fetcher, measure } = deps
  // Of what is not taken on after all nothing shall count.
  using looking = store.lease(`look at ${held.cid}`)
  await using session = fetcher.session(held.cid, looking, { hints: deps.hints(), background: true, signal })
  await using writer = store.writer(lease)
  let newBytes = 0
  const reader = {
    get: async (cid: CID) => {
      const block = await session.get(cid, { signal })
      if (store.heldSizeOf(cid) === 0) newBytes += block.bytes.byteLength
      return block
    },
    sizeOf: (cid: CID) => {
      const sizeBytes = store.heldSizeOf(cid)
      // A collection may be about to take it, and it would have to come again.
      if (sizeBytes > 0) writer.touch(cid)
      return sizeBytes
    },
  }
  const bytes = await measure(held.cid, { reader, signal })
  await writer.flush({ signal })
  return bytes - newBytes
}

/** Where to fetch from, the nearest first. When these did not have all, others follow by turns: a block may be in other pins too. */
export function sourcesOf(membership: Membership, { auditor, from, pin, failures }: HeldPin): PeerInfo[] {
  const peers = new Set<PeerId>([
    ...(auditor ? [auditor] : []),
    ...from,
    ...pin.holders,
    ...pin.wishes.map(({ by }) => by),
  ])
  const known = [...peers].flatMap((peer) => membership.member(peer) ?? [])
  known.sort((a, b) => (a.latencyMs ?? Number.POSITIVE_INFINITY) - (b.latencyMs ?? Number.POSITIVE_INFINITY))
  const others = failures > 0 ? membership.members().filter(({ peer }) => !peers.has(peer)) : []
  const at = (failures * limits.fetchPeersMax) % Math.max(1, others.length)
  return [...known, ...others.slice(at), ...others.slice(0, at)]
    .filter(({ peer, liveness, state }) => peer !== membership.self && liveness !== 'dead' && state !== 'left')
    .map(({ peer, addresses }) => ({ peer, addresses }))
}

export function noRoom(needBytes: number, { usedBytes, comingBytes, capacity }: Room): string {
  const leftBytes = Math.max(0, capacity - usedBytes - comingBytes)
  return `it needs ${formatSize(needBytes)} more here, and of the ${formatSize(capacity)} that this member gives ${formatSize(leftBytes)} are free`
}

export function moreThanSaid({ sizeBytes }: HeldPin): PinsError {
  const why = `it is larger than the ${formatSize(sizeBytes)} that its pin says; unpin it, and pin it again`
  return new PinsError('PIN_INVALID', why)
}
