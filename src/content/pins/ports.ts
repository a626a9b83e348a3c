// What pins need from the rest of a peer, their settings, and the plain results that they give.
// Types only; nothing here decides or does anything.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { CopyLog } from '../../core/copy-log.ts'
import type { PeerId } from '../../core/peer.ts'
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
  TransactionalTable,
} from '../../core/ports.ts'
import type { Rights } from '../../core/rights.ts'
import type { NamedRoots, RootsChange } from '../../core/roots.ts'
import type { Cause, Doubt, OnOneSite } from './messages.ts'

/** A record as pins see it: the values that were written at the same time, and the version that they make. */
export interface PinRecord {
  key: string
  /** A value that is undefined is a removal. */
  siblings: readonly { value: Uint8Array | undefined; author?: PeerId }[]
  context: string
}

/** The result of a read that `acks` of `wanted` owners have answered. */
export type ReadRecord = PinRecord & { stale?: boolean; acks: number; wanted: number }

/** The records of the cluster, as pins need them. */
export interface PinRecords {
  /** `ownersOnly`: only owners count, and `stale` says that they were too few. */
  get(key: string, options?: Abortable & { ownersOnly?: boolean }): Promise<ReadRecord>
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
  /** Calls back with new versions below the prefix, whoever keeps them. Some may be missed. */
  watch(prefix: string, listener: (record: PinRecord) => void): () => void
  /** False while records are on their way to or from this peer, so that some pins may have no driver. */
  isInformed(): boolean
}

/** The roots that this peer's store must not collect. */
export interface Roots {
  has(cid: CID): boolean
  /** All that are kept, in no order. */
  list(): Iterable<CID>
  /** Durable when it resolves; the blocks must be held by a lease until then. `more` is part of the same transaction. */
  add(cid: CID, more?: RootsChange): Promise<void>
  /** False if it was not there. Durable when it resolves. */
  remove(cid: CID, more: RootsChange): Promise<boolean>
}

export type Measured = BlockReader & Pick<BlockStore, 'sizeOf'>

export interface PinsDeps extends ActivityDeps {
  membership: Membership
  /** Default: everybody is an admin. */
  rights?: Rights
  /** Members of which a majority may repair, even if it is no majority of all. */
  standby?: (peer: PeerId) => boolean
  records: PinRecords
  store: BlockStore & Losses & HeldBytes & { readonly pins: NamedRoots }
  /** The store, and blocks that are only in the user's files. Default: the store. */
  readable?: BlockStore
  /** Free bytes on the store's disk. Default: no limit. */
  diskFreeBytes?: (() => Promise<number>) | undefined
  /** The size of all blocks here, also of those that do not count toward the capacity. */
  storedBytes?: (() => number) | undefined
  /** Announces or withdraws a root of which this peer holds groups. */
  provide?: (root: CID, isProvided: boolean) => Promise<void>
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
  table: TransactionalTable
  /** For the vault: the table of the readable pins, which knows the releases of members that the vault has never met. */
  readableTable?: Table | undefined
  /** Its locks, which stay when it leaves the cluster. Default: a part of `table`. */
  lockTable?: TransactionalTable | undefined
  /** Default: changes of holders are not logged. */
  copyLog?: Pick<CopyLog, 'around'> | undefined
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
  /** The same for one that sleeps; default: 14 days. */
  sleepMs?: number | undefined
  /** Contents being fetched at a time, to hold them. */
  concurrency: number
  /** What is removed, or ends by itself, can be restored for so long; default: not at all. */
  trashMs?: number | undefined
  /** The longest lock that this peer enforces; default: any. */
  lockMaxMs?: number | undefined
  /** A fixed group size, for simulations. Default: derived from the capacities of the members. */
  groupBytes?: number | undefined
}

/** For pins that follow each other, such as the states of a folder. */
export interface Series {
  /** Pins of one series are held by the same members, so that only what is new moves. */
  readonly name: string
  /** Members that have the content anyway, and are not asked to hold it. */
  readonly others: readonly PeerId[]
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
  /** `copies`: the fewest that any of them has, counting proven ones on members that are away. */
  reasons: { why: string; pins: number; cause?: Cause | undefined; copies?: number | undefined }[]
  /** So many members are away that some records may be on none that is here. */
  isPartial?: boolean | undefined
  /** Some of those of which no member that is here has a complete copy: CIDs of pins, and names of folders. */
  down?: { pins: string[]; folders: string[] }
  /** Members that did not say: there may be more. */
  unreached: PeerId[]
  /** Some pins or folders lack copies that are being made. They are not among `pins`. */
  isCopying?: boolean
  /** Why the answer may be incomplete, although the members that it needs are here. */
  doubt?: Doubt | undefined
  /** If asked for: what is at one site only, and the members that did not say. It does not leave out any set. */
  sites?: { onOne: OnOneSite[]; silent: PeerId[] }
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
