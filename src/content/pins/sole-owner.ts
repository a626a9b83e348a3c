// The steps that a machine saves for a small pin whose record no other machine owns, as in a cluster of one. It is that
// pin's coordinator, so it need not ask itself to hold or release a copy, and the record can share a transaction with
// the copies. The coordinator still decides on the result, and does whatever is left.
import type { CID } from 'multiformats/cid'
import { Scope } from '../../base/scope.ts'
import { touchSmallDag } from '../../core/small-dag.ts'
import { planFor } from './coordinator/situation.ts'
import { track } from './coordinator/tracked-pin.ts'
import type { Parts } from './parts.ts'
import { type Pin, pinOf } from './pin.ts'
import type { PinRecord } from './ports.ts'
import type { Reservation } from './room.ts'
import { isSmall } from './small-pins.ts'
import type { PinOptions } from './types.ts'

/** Verified blocks that count against the capacity once `writer` is flushed. */
export interface VerifiedCopy extends AsyncDisposable {
  writer: NonNullable<PinOptions['writer']>
  reservation: Reservation
}

/**
 * The record of a pin that is absent or small, if only this machine owns it and nothing else is changing its copies.
 * Custody must see a copy before its row is written, so a record that it tracks takes every step.
 */
export function soleRecord({ records, holdings, custody }: Parts, key: string): PinRecord | undefined {
  if (!records.isSoleOwner?.(key) || !records.isInformed()) return undefined
  if (custody.tracks(key) || holdings.isBeingWritten(key)) return undefined

  const record = records.stored?.peek(key)
  const pin = record && pinOf(record)
  return !pin || isSmall(pin) ? record : undefined
}

/** The pin with this machine as a proven holder. Undefined if the coordinator would not choose it. */
export function withSelfAsHolder(parts: Parts, key: string, pin: Pin): Pin | undefined {
  const { self, clock } = parts
  const { toAdd } = planFor(parts, track(key, { pin, context: 'none', isSplit: false }), { nowMs: clock.monotonicMs() })
  if (!toAdd.includes(self) && !pin.holders.includes(self)) return undefined

  const withSelf = (peers: Pin['holders'] = []): Pin['holders'] => [...new Set([...peers, self])].sort()
  return { ...pin, holders: withSelf(pin.holders), proven: withSelf(pin.proven) }
}

/**
 * Reserves space for a replica and verifies its blocks, as the holder would. Undefined if it does not fit or a block is
 * damaged; the holder deals with that.
 */
export async function verifiedCopy(parts: Parts, cid: CID, options: PinOptions): Promise<VerifiedCopy | undefined> {
  const { store, linksOf, room } = parts
  const { sizeBytes, signal } = options
  if (room.verdict(sizeBytes) !== 'fits') return undefined

  await using scope = new Scope()
  const lease = scope.use(store.lease('hold', { isHeld: true }))
  const reservation = scope.use(room.reserve(sizeBytes, lease))

  // Blocks that the caller has just hashed need not be read.
  let { writer } = options
  if (writer?.hold && writer.newBytes === sizeBytes) {
    writer.hold()
  } else {
    // A writer that has only touched blocks is replaced by one that touches them all again.
    if (writer?.newBytes !== 0) await writer?.flush({ signal })

    const touching = scope.use(store.writer(lease))
    const isIntact = await touchSmallDag({ store, linksOf, writer: touching }, cid, { bytesMax: sizeBytes, signal })
    if (!isIntact) return undefined

    writer = touching
  }

  const closing = scope.move()
  return { writer, reservation, [Symbol.asyncDispose]: () => closing.close() }
}

/** True if a pin has requests, its record lists this machine as a holder, and the replica is known to be complete. */
export function isHeldHere({ self, holdings, holder }: Parts, key: string, pin: Pin | undefined): boolean {
  if (!pin || pin.pinRequests.length === 0 || !pin.holders.includes(self)) return false

  return holdings.get(key)?.isHeld === true && !holder.losses.isRunning
}

/** True if this machine is the sole owner and the only holder of a small pin. */
export function isOnlyHere(parts: Parts, key: string, pin: Pin | undefined): boolean {
  return pin?.holders.length === 1 && soleRecord(parts, key) !== undefined && isHeldHere(parts, key, pin)
}
