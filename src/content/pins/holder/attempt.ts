// One attempt to complete this machine's copy (replica) of a pin (fetch.ts) or of a group (fetch-group.ts).
//
// `replica.isHeld` means that the replica is complete now, and `wasHeld` that it was complete once. The holder updates
// the replica during an attempt: `onIncomplete`, for example, clears `isHeld`.
import type { PeerInfo } from '../../../core/peer.ts'
import type { Lease } from '../../../core/ports.ts'
import { formatSize } from '../../../core/units.ts'
import { PinsError } from '../errors.ts'
import type { Reservation } from '../room.ts'
import type { Replica } from './copy-index.ts'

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

export function largerThanStated({ sizeBytes }: Replica): PinsError {
  const why = `the content is larger than the ${formatSize(sizeBytes)} recorded in its pin; unpin it, and pin it again`
  return new PinsError('PIN_INVALID', why)
}
