// The options with which a caller pins a DAG, unpins it and waits for its copies. Types only; pins.ts has the operations.

import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Reporting } from '../../core/progress.ts'
import type { RootsChange } from '../../core/roots.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { Series } from './ports.ts'

export interface PinOptions extends Abortable {
  /** Copies wanted; default: the options' `copies`. */
  copies?: number | undefined
  /** Bytes of all its blocks, each counted once. */
  sizeBytes: number
  /** It has the last blocks, which become durable with the root. */
  writer?: RootsChange['writer']
  /** Their number, if it is known. */
  blocks?: number | undefined
  /** Its groups, if they were published while it was added. Its blocks need not be here then, and none are kept. */
  streamed?: SetBuilder | undefined
  /** Wall time when the wish ends, as this peer's clock says it; if the others' say otherwise, they are believed. */
  expiresMs?: number | undefined
  /** No copy shall stay here: this peer is not one of the holders. */
  offload?: boolean | undefined
  series?: Series | undefined
  /** What people call it. */
  label?: string | undefined
  /** Names this wish, so that it can be ended alone: at most 16 letters and digits. */
  tag?: string | undefined
  /** It gets new groups even if those that its record names seem usable. */
  regroups?: boolean | undefined
}

export interface UnpinOptions extends Abortable {
  isFinal?: boolean | undefined
  /** No user has asked for it. Any role may do it, and the holders' custody is not released. */
  isAutomatic?: boolean | undefined
  /** Ends only the wish with this tag. Use it with `isAutomatic`. */
  tag?: string | undefined
}

export interface WaitOptions extends Abortable, Reporting {
  /** Called at growing intervals while there is no complete copy and no byte moves. What it throws ends the wait. */
  onStalled?: (info: PinInfo) => Promise<void>
}
