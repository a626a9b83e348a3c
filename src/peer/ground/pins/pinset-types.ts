// The interface that both kinds of pins implement: the cluster's, and those that are only in the local store. Types
// only; pinset.ts chooses the kind.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { DagEstimate } from '../../../content/files/read/dag-sizes.ts'
import type { BriefPin, PinOptions } from '../../../content/pins/types.ts'
import type { DamagedPin } from './damaged-pins.ts'
import type { PinRequestOptions } from './pin-request.ts'

export interface StoredDag extends Abortable, Pick<PinOptions, 'blocks' | 'streamed' | 'tag' | 'writer'> {
  /** `tag` is the ID of a request of the Pinning Service API. */
  isRequest?: boolean | undefined
}

export interface UnpinRequest extends Abortable {
  /** Skips the trash. */
  now?: boolean | undefined
  isAutomatic?: boolean | undefined
  /** A newer version takes its place, so an open peer goes on serving it until it is collected. */
  isReplaced?: boolean | undefined
}

/** A request is one act of pinning. A pin has several if it was pinned more than once. */
export interface Requests {
  /** The requests that a replacement may end. A name ends its own. */
  ids: string[]
  isKeptByName: boolean
  copies: number
  label?: string | undefined
}

export interface Pinset {
  /** Whether `pin` uses the size of the DAG. */
  readonly needsSize: boolean
  /** See `pinContent`. */
  pin(cid: CID, request: PinRequestOptions, dag: StoredDag & { estimate: DagEstimate }): Promise<PinInfo>
  /** Throws NOT_PINNED. */
  unpin(cid: CID, request: UnpinRequest): Promise<PinInfo>
  /** Like `unpin`, but returns false and ends nothing if the pin has a request that is not `expected`. */
  unpinExpected(cid: CID, expected: readonly string[], request: UnpinRequest): Promise<boolean>
  /** Takes a pin out of the trash. Throws NOT_REMOVED. */
  restore(cid: CID, options: Abortable): Promise<PinInfo>
  /** Throws NOT_PINNED. */
  status(cid: CID, options: Abortable): Promise<PinInfo>
  requestsOf(cid: CID, options: Abortable): Promise<Requests>
  /** With `removed`, lists the pins that can be restored instead. */
  list(options: Abortable & { removed?: boolean | undefined }): AsyncIterable<PinInfo>
  /** Like `list`, without the state of the copies, which costs most. */
  listBriefly(options: Abortable): AsyncIterable<BriefPin>
  /** The status of each of these that is pinned, in their order. */
  statuses(cids: readonly CID[], options: Abortable): Promise<PinInfo[]>
  /** Changes nothing but the label. Throws NOT_PINNED. */
  setLabel(cid: CID, label: string, options: Abortable): Promise<void>
  /** Checks the pins of which only this machine can have a copy, and returns those that lack a block. */
  findDamaged(options: Abortable): Promise<DamagedPin[]>
}
