// The options with which a caller pins a DAG, unpins it and waits for its copies. Types only; pins.ts has the
// operations.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Reporting } from '../../core/progress.ts'
import type { RootsChange } from '../../core/roots.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { Series } from './ports.ts'

export interface PinOptions extends Abortable {
  /** The wanted number of copies; default: the setting `copies`. */
  copies?: number | undefined
  /** The total size of the DAG's distinct blocks. */
  sizeBytes: number
  /** A writer with the last unflushed blocks, which become durable together with the root. */
  writer?: RootsChange['writer']
  /** The number of blocks, if known. */
  blocks?: number | undefined
  /** The groups, if they were published during the add. The blocks then need not be local, and no own copy is kept. */
  streamed?: SetBuilder | undefined
  /** When the request expires, by this peer's wall clock. It is converted to cluster time. */
  expiresMs?: number | undefined
  /** Keep no local copy: this peer is not chosen as a holder. */
  offload?: boolean | undefined
  series?: Series | undefined
  /** An earlier root that has most of the same blocks. If it is pinned, the new pin gets the same holders. */
  base?: CID | undefined
  /** Like `base`, for a pin that may have other content. */
  replaced?: CID | undefined
  /** The pin's display name. */
  label?: string | undefined
  /** Names this pin request, so that it can be ended alone: at most 16 letters and digits. */
  tag?: string | undefined
  /** Build new groups even if those in the pin's record seem usable. */
  regroups?: boolean | undefined
}

export interface UnpinOptions extends Abortable {
  isFinal?: boolean | undefined
  /**
   * True if potluck unpins by itself, not at a user's request. Any role may do that, and the holders' custody is not
   * released.
   */
  isAutomatic?: boolean | undefined
  /** Ends only the pin request with this tag. Use it with `isAutomatic`. */
  tag?: string | undefined
  /** Ends nothing if the pin has an active request whose ID is not listed, because it was pinned again. */
  expected?: readonly string[] | undefined
  /** Called if other requests remain, with the CID that they were made for. */
  onStillPinned?: ((cid: string) => void) | undefined
}

export interface WaitOptions extends Abortable, Reporting {
  /** Called at growing intervals while there is no complete copy and no byte moves. What it throws ends the wait. */
  onStalled?: (info: PinInfo) => Promise<void>
}
