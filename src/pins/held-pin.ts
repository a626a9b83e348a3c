// One pin or group that this peer holds or is fetching, and how far it is.
// holdings.ts makes it durable; holder.ts does the work.
import { CID } from 'multiformats/cid'
import type { PeerId } from '../core/peer.ts'
import type { HolderProgress } from './messages.ts'
import type { Pin } from './pin.ts'

/** One pin that this peer holds or is about to. */
export interface HeldPin {
  readonly key: string
  /** Of a group: the newest manifest that was heard of. */
  cid: CID
  /** Of a group: the last manifest whose blocks were all verified here. */
  verified?: CID | undefined
  /** This machine keeps the content anyway, so it does not count against its capacity. */
  isPreferred?: boolean
  /** As it was last heard of. */
  pin: Pin
  isHeld: boolean
  /** It has been held: what is left of it may be all there is. */
  wasHeld: boolean
  /** Of all its blocks; changes only with the manifest of a group once it is held. */
  sizeBytes: number
  /** Not kept over a restart. */
  others: number
  from: readonly PeerId[]
  /** Asked for proof that this peer could not give, and so has it. */
  auditor: PeerId | undefined
  doneBytes: number
  why: string | undefined
  /** `why` is that there is no room for it. */
  isFull: boolean
  /** How often in a row it has found no room yet. */
  waits: number
  failures: number
  /** Monotonic time before which it is not tried again. */
  retryAtMs: number
  /** Monotonic time when every byte of it had been read, or had come. */
  readAtMs: number
  /** Monotonic time when anybody last said that it shall be held; undefined since the start. */
  askedAtMs: number | undefined
}

export function newHeld(key: string, pin: Pin): HeldPin {
  return {
    key,
    cid: CID.parse(pin.cid),
    pin,
    isHeld: false,
    wasHeld: false,
    sizeBytes: pin.sizeBytes,
    others: 0,
    from: [],
    auditor: undefined,
    doneBytes: 0,
    why: undefined,
    isFull: false,
    waits: 0,
    failures: 0,
    retryAtMs: 0,
    readAtMs: Number.NEGATIVE_INFINITY,
    askedAtMs: undefined,
  }
}

export function progressOf({ isHeld, sizeBytes, doneBytes, why, isFull, pin, cid }: HeldPin): HolderProgress {
  const root = pin.group && cid.toString()
  if (isHeld) return { state: 'held', doneBytes: sizeBytes, why: undefined, root }
  if (why === undefined) return { state: 'fetching', doneBytes, why, root }
  return { state: isFull ? 'full' : 'failing', doneBytes, why, root }
}

/** True if all attempts to fetch it have failed so far. */
export function isFailing({ isHeld, why }: HeldPin): boolean {
  return !isHeld && why !== undefined
}
