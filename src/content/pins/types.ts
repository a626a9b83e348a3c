// The options with which a caller pins a DAG, unpins it and waits for its copies. Types only; pins.ts has the
// operations. A *holder* is a member that keeps a copy. A large DAG is replicated in parts, called *groups*.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { BlockWriter } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { Series } from './ports.ts'

export interface PinOptions extends Abortable {
  /** The wanted number of copies; default: the setting `copies`. */
  copies?: number | undefined
  /** The total size of the DAG's distinct blocks. */
  sizeBytes: number
  /** A writer that was given the DAG's blocks and no others. The unflushed ones become durable with the root. */
  writer?: Pick<BlockWriter, 'flush' | 'newBytes' | 'hold'> | undefined
  /** The number of blocks, if known. */
  blocks?: number | undefined
  /**
   * Set if the content's groups were already published while it was being added. Its blocks then need not be on this
   * machine, which keeps no copy of its own.
   */
  streamed?: SetBuilder | undefined
  /** When the request expires, by this peer's wall clock. It is converted to cluster time. */
  expiresMs?: number | undefined
  /** Keep no local copy: this peer is not chosen as a holder. */
  offload?: boolean | undefined
  /** Pins of one series, such as the states of a folder, have the same holders, so only new blocks are transferred. */
  series?: Series | undefined
  /** An earlier root that has most of the same blocks. If it is pinned, the new pin gets the same holders. */
  base?: CID | undefined
  /**
   * An earlier root that this pin replaces, and with which it may share no blocks. The new pin gets the same holders
   * only if it is no larger than a group.
   */
  replaced?: CID | undefined
  /** The pin's display name. */
  label?: string | undefined
  /** The display name if `label` is absent and the pin has none yet. */
  defaultLabel?: string | undefined
  /** Names this pin request, so that it can be ended alone: at most 16 characters, none of them `~`, `.` or `:`. */
  tag?: string | undefined
  /** Build new groups even if those in the pin's record seem usable. */
  regroups?: boolean | undefined
}

export interface UnpinOptions extends Abortable {
  /** Skips the trash, from which an ended pin could otherwise be restored. */
  isFinal?: boolean | undefined
  /**
   * True if potluck unpins by itself, not at a user's request. Any role may do that, but it does not release the copies
   * that holders keep in custody, their safeguard against forged removals (custody/custody.ts).
   */
  isAutomatic?: boolean | undefined
  /** Ends only the pin request with this tag. Use it with `isAutomatic`. */
  tag?: string | undefined
  /** Ends nothing if the pin has an active request whose ID is not listed, because it was pinned again. */
  expected?: readonly string[] | undefined
  /** Called if other requests remain, with the CID that they were made for. */
  onStillPinned?: ((cid: string) => void) | undefined
}

export interface PinRequests {
  /** The requests that keep the content pinned. */
  ids: string[]
  /** The most copies that one of them asks for. */
  copies: number
  label?: string | undefined
  hasEndedRequests: boolean
  /** Too few owners of the record answered, or they lack a request that a name has made here. */
  isPartial: boolean
}

export interface BriefPin {
  cid: CID
  /** The other version of `cid`, if both are pinned. */
  alsoAs: CID | undefined
  label: string | undefined
}

export interface WaitOptions extends Abortable, Reporting {
  /** Called at growing intervals while there is no complete copy and no byte moves. What it throws ends the wait. */
  onStalled?: (info: PinInfo) => Promise<void>
}

/** The checks of a rehearsed restore. With them, a group is held only if a sample of its blocks is intact. */
export interface Drill {
  /** Removes the blocks from the catalog whose files are gone. */
  confirm(blocks: readonly CID[]): Promise<void>
  /** Called every few seconds of reading. */
  keepAlive(): Promise<void>
}
