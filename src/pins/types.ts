// What a caller of pins says and hears: how many copies of which DAG, which members hold them and how far each is. Shapes
// only; nothing here decides or does anything.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import type { Worker } from '../base/worker.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import type {
  AnswerCall,
  BlockReader,
  BlockStore,
  Calls,
  Fetcher,
  HeldBytes,
  LinksOf,
  Losses,
  Membership,
  Table,
} from '../core/ports.ts'
import type { Reporting } from '../core/progress.ts'

/** A record as pins see it: the values that were written at the same time, and the version that they make. */
export interface PinRecord {
  key: string
  /** A value that is undefined is a removal. */
  siblings: readonly { value: Uint8Array | undefined }[]
  context: string
}

/** The records of the cluster, as pins need them. */
export interface PinRecords {
  /** `ownersOnly`: only owners count, and `stale` says that they were too few. */
  get(
    key: string,
    options?: Abortable & { ownersOnly?: boolean },
  ): Promise<PinRecord & { stale?: boolean; acks: number; wanted: number }>
  /** Succeeds with one durable copy. */
  put(
    key: string,
    value: Uint8Array,
    options: Abortable & { context: string },
  ): Promise<{ acks: number; wanted: number }>
  /** Like `put`, and leaves nothing. */
  remove(key: string, options: Abortable & { context: string }): Promise<unknown>
  list(
    prefix: string,
    options?: Abortable & { after?: string },
  ): Promise<{ entries: PinRecord[]; next?: string | undefined; unreached: PeerId[] }>
  /** Calls back with everything that this peer keeps below the prefix, then with every change of it; no siblings: it is others' now. */
  follow(prefix: string, listener: (record: PinRecord) => void): () => void
}

/** The roots that this peer's store must not collect. */
export interface Roots {
  has(cid: CID): boolean
  /** All that are kept, in no order. */
  list(): Iterable<CID>
  /** Durable when it resolves; the blocks must be held by a lease until then. */
  add(cid: CID): Promise<void>
  /** False if it was not there. Durable when it resolves. */
  remove(cid: CID): Promise<boolean>
}

export type Measured = BlockReader & Pick<BlockStore, 'sizeOf'>

export interface PinsDeps {
  membership: Membership
  records: PinRecords
  store: BlockStore & Losses & HeldBytes
  roots: Roots
  fetcher: Fetcher
  linksOf: LinksOf
  /**
   * Bytes of all blocks of a DAG, each once. Throws if one of them cannot be read. `reader`: who reads its nodes, and says how
   * much its leaves count; default: the store.
   */
  measure(cid: CID, options?: Abortable & { reader?: Measured }): Promise<number>
  openCalls(options: { protocol: string; answer: AnswerCall }): Promise<Calls>
  /** What this peer holds, and promises to hold. */
  table: Table
  /** Something here is not needed any more, and may be collected. */
  onLetGo(): void
  clock: Clock
  random: Random
  log: Log
}

export interface PinsSettings {
  /** Owners of each record, of whom one drives a pin; and copies of a pin that says nothing else. */
  copies: number
  /** Bytes that this peer holds for the cluster. */
  capacity: number
  /** A holder that is away for longer is replaced. */
  graceMs: number
  /** Contents being fetched at a time, to hold them. */
  concurrency: number
  /** What is removed, or ends by itself, can be restored for so long; default: not at all. */
  trashMs?: number | undefined
}

/** For pins that follow each other, such as the states of a folder. */
export interface Series {
  /** Pins of one series are held by the same members, so that only what is new moves. */
  readonly name: string
  /** Members that have the content anyway, and are not asked to hold it. */
  readonly others: readonly PeerId[]
}

export interface PinOptions extends Abortable {
  /** Copies wanted; default: the options' `copies`. */
  copies?: number | undefined
  /** Bytes of all its blocks, each counted once. */
  sizeBytes: number
  /** Wall time when the wish ends, as this peer's clock says it; if the others' say otherwise, they are believed. */
  expiresMs?: number | undefined
  /** No copy shall stay here: this peer is not one of the holders. */
  offload?: boolean | undefined
  series?: Series | undefined
  /** What people call it. */
  label?: string | undefined
}

/** A change of members, to be thought through. */
export type Change =
  | { kind: 'leave'; peer: PeerId }
  | { kind: 'forget'; peer: PeerId }
  | { kind: 'zone'; peer: PeerId; zone: string }

export interface Preview {
  /** Pins that get a new holder, and the bytes that will be copied: less, where some of their blocks are there already. */
  pins: number
  bytes: number
  /** Bytes by the member that takes them. */
  byPeer: Record<PeerId, number>
  /** Pins that will have fewer copies than wanted, since nobody is left to hold them. */
  short: number
  /** Members that did not say which pins they know: there may be more. */
  unreached: PeerId[]
}

/** Pins of the cluster with fewer copies than wanted that get no more now, and why: the commonest reasons. */
export interface Shortage {
  pins: number
  reasons: { why: string; pins: number }[]
  /** Members that did not say: there may be more. */
  unreached: PeerId[]
}

export interface PinsSummary {
  /** Pins that this peer holds, or is about to; bytes that are here for them, each block once, and bytes on their way. */
  pins: number
  heldBytes: number
  reservedBytes: number
  capacity: number
  /** Pins that this peer drives, and how many of these have fewer copies than wanted. */
  driven: number
  underReplicated: number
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
   * PINS_UNREACHED when that is not known.
   */
  unpin(cid: CID, options?: Abortable & { isFinal?: boolean | undefined }): Promise<boolean>
  /** True for what is in the trash alone. */
  isRemoved(cid: CID, options?: Abortable): Promise<boolean>
  /** Brings back what is in the trash. False if it is not. Throws PINS_UNREACHED when that is not known. */
  restore(cid: CID, options?: Abortable): Promise<boolean>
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
  /** What waits for copies, anywhere in the cluster. Takes no longer than a moment. */
  waiting(options?: Abortable): Promise<Shortage>
  /** All pins of the cluster, or all that is in its trash, in the order of their CIDs. Throws PINS_UNREACHED at the end if some may be missing. */
  list(options?: Abortable & { removed?: boolean | undefined }): AsyncIterable<PinInfo>
  /** Resolves when `count` members hold it. Throws COPIES_UNAVAILABLE when so many never can, NOT_KEPT when it is unpinned. */
  wait(cid: CID, count: number, options?: Abortable & Reporting): Promise<PinInfo>
  /** What is called like this, or was before it was removed; the newest first, and some at most. */
  called(label: string, options?: Abortable): Promise<PinInfo[]>
  /** Members that are named as its holders, and those that pinned it; nobody if it is no pin. */
  holders(cid: CID, options?: Abortable): AsyncIterable<PeerInfo>
  /** What a change of members would move. Reads all pins of the cluster. */
  preview(change: Change, options?: Abortable): Promise<Preview>
  /** For how long a member has been away; 0 if it is here, infinite if it is no member any more. */
  awayMs(peer: PeerId): number
  /** Bytes that a member holds and is about to hold, as it says. */
  usedBytes(peer: PeerId, options?: Abortable): Promise<number>
  /** Throws UPGRADE_NEEDED, naming the feature and the members that run a release without groups. */
  requireUpgraded(feature: string, options?: Abortable): Promise<void>
  /** Other settings from now on. */
  change(settings: Pick<PinsSettings, 'copies' | 'capacity' | 'graceMs' | 'concurrency'>): void
  /** Content of this peer has rotted or gone: everything held is looked through, and what is missing is fetched again. */
  mend(): void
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
