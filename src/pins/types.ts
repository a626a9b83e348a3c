// What a caller of pins says and hears: how many copies of which DAG, which members hold them and how far each is. Shapes
// only; nothing here decides or does anything.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import type { Worker } from '../base/worker.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import type { Reporting } from '../core/progress.ts'
import type { History } from './custody/history.ts'
import type { Losses as LostBlocks } from './folder-set.ts'
import type { SetBuilder } from './groups/set-builder.ts'
import type { Orphan, Ruled } from './messages.ts'
import type { Pool } from './pool.ts'
import type { Change, PinsSettings, PinsSummary, Preview, Series, Shortage } from './ports.ts'
import type { PassedTime } from './time/proven-time.ts'

export interface PinOptions extends Abortable {
  /** Copies wanted; default: the options' `copies`. */
  copies?: number | undefined
  /** Bytes of all its blocks, each counted once. */
  sizeBytes: number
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

export interface Pins extends AsyncDisposable {
  /**
   * Asks the cluster to keep a DAG, all of whose blocks are here and in a lease, and keeps it here until `letGo`. Durable
   * here and written to the records when it resolves. A second pin of the same adds to the first: most copies, latest end.
   * When it throws, nothing more is kept than before, but for what records say of writes that failed. Throws COPIES_INVALID.
   */
  pin(cid: CID, options: PinOptions): Promise<PinInfo>
  /**
   * Nobody need keep it any more; `isFinal`: not even in the trash, if there is one. False if no record says that it is kept. Throws
   * PINS_UNREACHED when that is not known, and ROLE_REFUSED.
   */
  unpin(cid: CID, options?: UnpinOptions): Promise<boolean>
  /** True for what is in the trash alone. */
  isRemoved(cid: CID, options?: Abortable): Promise<boolean>
  /** Brings back what is in the trash, or on an admin in custody. False if it is not. Throws PINS_UNREACHED when that is not known. */
  restore(cid: CID, options?: Abortable): Promise<boolean>
  /** Copies on this machine that had no record after a long absence. */
  orphansHere(): Orphan[]
  /** The same for each machine that answers, after it has applied the ruling. Machines of earlier releases do not answer. */
  orphans(ruling: Ruled | undefined, options: Abortable): Promise<Map<PeerId, readonly Orphan[]>>
  /**
   * Drops the copy that `pin` keeps here; this peer may still be a holder. False if those that shall hold it could not prove
   * just now that they do: then it stays.
   */
  letGo(cid: CID, options?: Abortable): Promise<boolean>
  /** Undefined if the cluster does not keep it. Asks whoever drives it. */
  status(cid: CID, options?: Abortable): Promise<PinInfo | undefined>
  /**
   * The status of what has just been pinned here, after a moment in which members can say that they have no room for it;
   * undefined, at once, if all that are asked first have plenty.
   */
  outlook(cid: CID, options?: Abortable): Promise<PinInfo | undefined>
  /** What waits for copies, anywhere in the cluster. Takes no longer than a moment. `except`: IDs of folders to leave out. */
  waiting(options?: Abortable & { except?: readonly string[]; hasSites?: boolean }): Promise<Shortage>
  /** All pins of the cluster, or all that is in its trash, in the order of their CIDs. Throws PINS_UNREACHED at the end if some may be missing. */
  list(options?: Abortable & { removed?: boolean | undefined }): AsyncIterable<PinInfo>
  /** Resolves when `count` members hold it. Throws COPIES_UNAVAILABLE when so many never can, NOT_KEPT when it is unpinned. */
  wait(cid: CID, count: number, options?: WaitOptions): Promise<PinInfo>
  /** What is called like this, or was before it was removed; the newest first, and some at most. */
  called(label: string, options?: Abortable): Promise<PinInfo[]>
  /** Members that are named as its holders, and those that pinned it; nobody if it is no pin. */
  holders(cid: CID, options?: Abortable): AsyncIterable<PeerInfo>
  /** What a change of members would move. Reads all pins of the cluster. */
  preview(change: Change, options?: Abortable): Promise<Preview>
  /** The smaller of the unused capacity and the free disk space. */
  freeBytes(): Promise<number>
  /** For how long a member has been away; 0 if it is here, infinite if it is no member any more. */
  awayMs(peer: PeerId): number
  /**
   * What a member says that it holds and is about to hold, and what it has left: the smaller of its unused capacity and free disk
   * space. Earlier releases do not say that.
   */
  space(peer: PeerId, options?: Abortable): Promise<{ usedBytes: number; freeBytes: number | undefined }>
  /** Which blocks of a pin no member that is here has; undefined if it has a copy of each, or is no pin. `isStalled`: it is not merely new. */
  losses(cid: CID, options?: Abortable & { isStalled?: boolean }): Promise<LostBlocks | undefined>
  /** Groups, for folders and for content that is added as a stream. */
  readonly pool: Pool
  /** What holders keep against writers that are not admins. */
  readonly history: History
  /** The time by which anything expires. */
  readonly passed: PassedTime
  /** Throws UPGRADE_NEEDED, naming the feature and the members that run a release without groups. */
  requireUpgraded(feature: string, options?: Abortable): Promise<void>
  /** Other settings from now on. */
  change(
    settings: Pick<PinsSettings, 'copies' | 'capacity' | 'graceMs' | 'sleepMs' | 'concurrency' | 'lockMaxMs'>,
  ): void
  /** Blocks of this peer have rotted or gone, and are fetched again. Resolves once the copies that they broke count no more. */
  mend(): Promise<void>
  /** Bytes that this peer holds and that others, who shall hold them instead, have not confirmed yet. */
  bytesToHandOver(): number
  /** True when it holds nothing that others should and could: a member that leaves waits for this. */
  drained(): boolean
  /** Has others prove once more, now, what `drained` counts on. */
  proveDrained(options?: Abortable): Promise<boolean>
  summary(): PinsSummary
  /** Driving, holding and auditing. They run only when something runs them. */
  readonly workers: Worker[]
}
