// The ports: what a component needs from the others, said once. Each has two implementations, the real one and its twin for
// tests and simulation. All CIDs of one multihash name the same block: stores are keyed by multihash.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { Block, LentMemory } from './block.ts'
import type { Member, View } from './member.ts'
import type { PeerId, PeerInfo, Provider } from './peer.ts'
import type { Progress, Reporting } from './progress.ts'

/** The CIDs that a block links to, in order, without duplicates removed. Pure. Throws for a codec it does not know. `skipRaw` allows leaving out raw links. */
export type LinksOf = (block: Block, options?: { skipRaw?: boolean }) => CID[]

/** How a block is read by whoever only gives its bytes on. */
export interface Passing {
  /**
   * It may lie in memory that is used again: the caller lets go of that, and keeps nothing of the bytes. With `rehashed` it is
   * verified even if its unchanged file was verified a moment ago.
   */
  isPassing?: boolean | 'rehashed' | undefined
}

/** How a block is used. */
export interface Using extends Abortable {
  /** False: whoever uses it puts its bytes into a file, and they need not be in the store as well. */
  isKept?: boolean | undefined
  /** Does not wait for a block that all suppliers lack, or have sent wrong: `use` throws NO_PROVIDERS, and `bringAll` leaves it out. */
  skipsLacking?: boolean | undefined
}

/** Anything that gives verified blocks: a store, or a fetch that looks further. */
export interface BlockReader {
  /** Throws NOT_FOUND, CORRUPT or REFERENCE_CHANGED; never wrong bytes. The bytes are the caller's to read, not to change. */
  get(cid: CID, options?: Abortable & Passing): Promise<Block>
  /**
   * Does some work with a block as soon as it is here, and resolves when that is done. The bytes may be in memory that is used
   * again afterwards. A failure or the signal does not end work that has begun. Where it is missing `get` does as well.
   */
  use?(cid: CID, work: (block: Block) => Promise<void>, options?: Using): Promise<void>
  /** Fetches many DAGs together: one that nobody has makes all of them fail. Missing where nothing is fetched. */
  bringAll?(roots: readonly CID[], options?: DagOptions): Promise<void>
}

/** A block whose bytes stay in a user's own file. */
export interface BlockReference {
  /** Absolute path. */
  path: string
  offset: number
  length: number
  /** Modification time of the file when its bytes were read, milliseconds, as fs.Stats gives it. */
  mtimeMs: number
}

/** Blocks in one user's file. */
export interface ReferencedFile {
  /** Absolute path. */
  path: string
  /** Its modification time, if known. When this changes, earlier locations in the file are checked. */
  mtimeMs?: number | undefined
  blocks: readonly { cid: CID; offset: number; length: number }[]
}

/**
 * Locations of blocks in users' files. They make blocks readable and repairable, but never count as a copy, since an edit can
 * destroy the bytes. They last as long as the file matches. Changes are durable when they resolve.
 */
export interface References {
  add(files: readonly ReferencedFile[]): Promise<void>
  /** Follows the rename of a file, which replaces any file at `to`. */
  move(from: string, to: string): Promise<void>
  /** Removes the locations in these files, except those of `add --reference`. */
  forget(paths: Iterable<string>): Promise<void>
  hasFile(path: string): boolean
  /** Files that have a location of the block; not all of them if there are many. */
  pathsOf(cid: CID): string[]
  /** Checks the next few files, and removes locations that are outdated or whose file has been missing for weeks. */
  tidy(options?: Abortable): Promise<void>
}

/** A user's file as it was at a moment, kept in the store without a second copy of its bytes. */
export interface Clone {
  readonly fileId: string
  /** Where its bytes can be read while it is being written. */
  readonly path: string
}

/** Where in a clone a block lies. */
export interface CloneRange {
  clone: Clone
  offset: number
  length: number
}

/** While a lease is held, no block written or touched under it is collected. */
export interface Lease extends Disposable {
  readonly reason: string
  /** Bytes that count as held since its writers wrote or touched them, and did not before (see HeldBytes). */
  readonly newBytes: number
}

export interface LeaseOptions {
  /** What is written or touched under it is to be held for the cluster, and counts so (see HeldBytes). */
  isHeld?: boolean
  /**
   * For content that is only read. The lease protects nothing, and its writers store blocks only while the cache has room, so a
   * block that was put may be absent afterwards.
   */
  isCache?: boolean
  /** With `isCache`: they outlast automatic collections, until more recently read blocks displace them. */
  isLasting?: boolean
}

export interface BlockStore extends BlockReader {
  /** True if the block is here (its bytes may still have rotted). One whose bytes follow from its CID always is. */
  has(cid: CID): boolean
  /** True if its bytes are only in a user's file, which the user may change or delete. */
  isReference?(cid: CID): boolean
  /** True if a block that is made from other bytes can still be made. That is cheaper than making it. */
  canDerive?(cid: CID): Promise<boolean>
  /** Size in bytes; undefined if the block is not here. */
  sizeOf(cid: CID): number | undefined
  /**
   * The bytes as they lie on the disk, unverified: only for whoever verifies or compares them. Throws NOT_FOUND and
   * REFERENCE_CHANGED like get.
   */
  unverified(cid: CID, options?: Abortable): Promise<Uint8Array>
  /** The same in memory that the caller lets go of; undefined where they cannot be had that way. */
  lendUnverified?(cid: CID): Promise<LentMemory | undefined>
  lease(reason: string, options?: LeaseOptions): Lease
  /** A writer whose blocks live at least as long as the lease. */
  writer(lease: Lease): BlockWriter
}

/** Tells when a block has gone that was here: it rotted, its file is lost, or the user's own file has changed. */
export interface Losses {
  /** True from the loss of a block until a garbage collection finds that no root needs it. */
  readonly hasLosses: boolean
  /** Without a CID, a whole disk has gone or returned. The returned function stops that. */
  onLost(listener: (cid?: CID) => void): () => void
}

/**
 * How much of a store is held for the cluster: every block once, however many pins need it. It counts as soon as it is written
 * or touched under a lease that says so, and until a collection finds that nothing that is held needs it.
 */
export interface HeldBytes {
  /** Undefined until the first collection in a store that an older program has filled. */
  readonly heldBytes: number | undefined
  /** Bytes that counted and were lost, ever: only grows. */
  readonly lostBytes: number
  /** Size of a block that counts; 0 for one that does not, or is not here. */
  heldSizeOf(cid: CID): number
  /** `begin` is called whenever a collection begins; the returned function stops that. */
  countHeld(begin: () => HeldCount): () => void
}

export interface HeldCount {
  /** True for a pinned root that is held. */
  isHeld(root: CID): boolean
  /** Everything has been counted anew, as it was when the collection began. */
  done(): void
}

/** A stream of blocks into the store, durable in groups. Disposing of it gives up what is not durable by then. */
export interface BlockWriter extends AsyncDisposable {
  /** Memory for the bytes of a block that is going to be put; undefined if there is none now. The caller holds it. */
  lend?(sizeBytes: number): LentMemory | undefined
  /** Takes a block; waits while too many bytes are on their way to the disk. Not durable before `flush`. Throws STORE_FULL. */
  put(block: Block, options?: Abortable): Promise<void>
  /** Takes a block whose bytes stay in the user's file. It counts as present for pins, and is collected like any other. */
  putReference(block: Block, reference: BlockReference, options?: Abortable): Promise<void>
  /** Records only a location of a block (see References), whether or not the store has a copy. */
  putLocation?(cid: CID, reference: BlockReference, options?: Abortable): Promise<void>
  /**
   * Keeps a user's file as it is now without a second copy of its bytes; undefined where the disk cannot do that. It stays for as
   * long as blocks lie in it.
   */
  clone?(path: string): Promise<Clone | undefined>
  /**
   * Takes a block that lies in a clone of this writer, also in place of another copy of it that is here. The caller has hashed
   * those very bytes, or written them.
   */
  putCloned?(cid: CID, range: CloneRange, options?: Abortable): Promise<void>
  /** Brings a block that is already here under this writer's lease; false if it is not here. */
  touch(cid: CID): boolean
  /**
   * Resolves when everything taken so far is durable (fsync). Throws what made that impossible; nothing is believed then.
   * `rows` change in the transaction of the last blocks.
   */
  flush(options?: Abortable & { rows?: PreparedRows | undefined }): Promise<void>
}

export type TableOperation = { put: string; value: Uint8Array } | { delete: string }

/** A durable, ordered map with string keys, compared by code point (as their UTF-8 bytes). Components keep their state in Tables of their own. */
export interface Table {
  get(key: string): Uint8Array | undefined
  /** Entries with `from <= key < to`, in key order. Safe while the table changes. */
  range(bounds: { from?: string; to?: string; limit?: number }): Iterable<[key: string, value: Uint8Array]>
  /** All or nothing; resolves when durable. */
  write(operations: TableOperation[], options?: Deferrable): Promise<void>
}

export interface Deferrable {
  /**
   * The change is visible at once, and becomes durable with the store's next commit. A crash may lose it, so nothing outside the
   * store may depend on it before a later change is durable.
   */
  isDeferred?: boolean | undefined
}

/** Changes rows when it is called within a transaction of their catalog. */
export type PreparedRows = () => void

/** A table of the store, whose rows can change together with roots. */
export interface TransactionalTable extends Table {
  prepare(operations: TableOperation[]): PreparedRows
}

/** A bidirectional byte stream to one peer, with back-pressure both ways. */
export interface Channel {
  readonly peer: PeerId
  readonly protocol: string
  /** True if no memory is shared with the other end: pieces that are read are the reader's, and those of a write that has resolved the writer's. */
  readonly copies?: boolean
  /** Aborts when the stream breaks, with the reason: for whatever is being done for it. */
  readonly gone: AbortSignal
  /**
   * Sends the pieces in order, as one write; resolves when the stream has taken them all. Throws when the stream is gone. One
   * whose other side takes next to nothing for `times.stallMs` is dropped with NOT_TAKEN; so is one whose write is aborted
   * half-way, with the reason.
   */
  write(pieces: Uint8Array[], options?: Abortable): Promise<void>
  /** The next bytes, at least one piece; undefined when the other side closed cleanly. Throws when the stream broke. */
  read(options?: Abortable): Promise<Uint8Array[] | undefined>
  /** Ends our side, after what was written. */
  close(options?: Abortable): Promise<void>
  /** From now on only `close` ends our side cleanly. For protocols in which the end of the stream is the end of the message. */
  resetUnlessClosed?(): void
  /** Drops the stream; pending reads and writes reject with the reason. */
  abort(reason: Error): void
}

export interface HandlerOptions {
  /** Streams of this protocol that one connection may have open at a time. */
  streamsMax: number
}

/** `addresses` are those at which the peer can be dialed, as far as that is known. */
export interface Connected extends PeerInfo {
  /** The other end of the connection. Where it was dialed from there is no place to dial it. */
  remote: string
  direction: 'in' | 'out'
  relayed: boolean
  latencyMs?: number | undefined
  /** Protocols that identify told. */
  protocols: string[]
}

export interface Network {
  readonly self: PeerId
  /** Multiaddrs at which others may reach this peer, with `/p2p/` tail. */
  addresses(): string[]
  connected(): Connected[]
  /** Dials a multiaddr or a known peer. Throws DIAL_FAILED with the reason. */
  connect(target: string | PeerInfo, options?: Abortable): Promise<PeerId>
  /** Opens a stream, dialing if need be; of several protocols the first that the peer speaks. Throws PROTOCOL_UNSUPPORTED, DIAL_FAILED. */
  open(peer: PeerId | PeerInfo, protocols: string[], options?: Abortable): Promise<Channel>
  /** The streams of a protocol that this peer has opened to another, and that one of the two has not closed yet. */
  openStreams?(peer: PeerId, protocol: string): number
  /** Serves a protocol; the stream is aborted if the handler throws. Returns the way to stop. */
  handle(
    protocol: string,
    options: HandlerOptions,
    handler: (channel: Channel) => Promise<void>,
  ): Promise<() => Promise<void>>
  /** Calls back when a peer's first connection opens (after identify) or its last one closes. */
  onPeer(listen: (event: { peer: PeerId; connected: boolean }) => void): () => void
  /** Calls back when a peer that was connected through a relay alone has a direct connection too: streams are better there. */
  onDirect(listen: (peer: PeerId) => void): () => void
}

export interface Dht {
  /** Servers in the routing table. */
  size(): number
  /** The servers nearest to SHA-256(key), nearest first, at most 20. Throws if none is known. */
  closest(key: Uint8Array, options?: Abortable): Promise<PeerInfo[]>
  /** Tells one server that this peer provides these multihashes, over one stream. */
  addProviders(server: PeerInfo, multihashes: Uint8Array[], options?: Abortable): Promise<void>
  /** Providers as they are found. Ends when the lookup ends. */
  findProviders(cid: CID, options?: Abortable): AsyncIterable<PeerInfo>
  /** Gives a value to the servers nearest to its key, and keeps it here; to how many it went: none without servers. */
  putValue(key: Uint8Array, value: Uint8Array, options?: Abortable): Promise<number>
  /** What the servers nearest to the key keep under it, and this peer: unverified, in no order. */
  getValues(key: Uint8Array, options?: Abortable): Promise<Uint8Array[]>
}

/** Messages to everybody who listens to a topic. Some may be lost or come twice; the author is proven. */
export interface Broadcast {
  /** Sends to all who listen now; returns to how many peers it went, which may be none. Throws GOSSIP_TOO_LARGE. */
  publish(topic: string, bytes: Uint8Array): Promise<number>
  /** Calls back for every message of others; the returned function stops that. */
  subscribe(topic: string, listen: (message: { from: PeerId; bytes: Uint8Array }) => void): () => void
}

/** Signatures of this peer's identity, and checks of others'. Synchronous, so that a simulation stays in order. */
export interface Signer {
  readonly self: PeerId
  sign(bytes: Uint8Array): Uint8Array
  /** True if the peer with this id signed these bytes. */
  verify(peer: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean
}

/** Proof that a connected peer holds the cluster's secret. Noise has proven its PeerId. */
export interface Admission {
  /**
   * What this peer shows of itself, what the other can most likely check first; undefined when it is no member (a hub that
   * only relays).
   */
  proof(to?: PeerId): Uint8Array | undefined
  /** True if the peer has the member key. Takes the same time for any wrong proof. */
  proves(peer: PeerId, proof: Uint8Array): boolean
}

/** The members of this peer's cluster: the members component, as records and pins see it. */
export interface Membership {
  readonly self: PeerId
  /** Everyone known and not forgotten, this peer included, sorted by PeerId. Peers that left are listed as such. */
  members(): readonly Member[]
  member(peer: PeerId): Member | undefined
  /** What the ring is made of. The same object until it changes. */
  view(): View
  /** True for a peer that has proven on this connection that it holds the secret, and is not forgotten. */
  proven(peer: PeerId): boolean
  /** All signed claims, encoded, for a peer that has another view. */
  claims(): Uint8Array[]
  /** Merges claims of any origin; forged ones are dropped. True if one was new. */
  learn(claims: Uint8Array[]): boolean
  /** Calls back when the view or a liveness has changed. */
  onChange(listen: (change: { view: boolean }) => void): () => void
}

/** Finding who provides a CID: the routing component, as the exchange sees it. */
export type FindProviders = (cid: CID, options?: Abortable) => AsyncIterable<Provider>

export interface FetchReport {
  blocks: number
  bytes: number
  /** Payload bytes by the peer that sent them. */
  sources: Record<PeerId, number>
}

export interface DagOptions extends Using {
  /** What was added by reference is copied into the store: it shall outlive that file. */
  copiesReferences?: boolean | undefined
  /** Is shown raw blocks as they pass, with the very CID that was asked for. Their memory may be used again afterwards. */
  onLeaf?: ((cid: CID, block: Block) => void) | undefined
  rereads?: boolean
  /** Which links to follow, if not all: others are left out with all that is below them. */
  linksOf?: LinksOf
}

/** A running fetch: it finds providers as needed, takes from several at once, and stores what it verified. */
export interface FetchSession extends BlockReader, AsyncDisposable {
  /** From the store, or from peers, then stored. Throws NO_PROVIDERS, STALLED, with a reason people understand. */
  get(cid: CID, options?: Abortable): Promise<Block>
  /**
   * Brings every block at and below root into the store, durably. What is here already counts as it is listed; with `rereads`
   * it is read and checked, and fetched if it has rotted or gone.
   */
  fetchDag(root: CID, options?: DagOptions): Promise<void>
  bringAll(roots: readonly CID[], options?: DagOptions): Promise<void>
  report(): FetchReport
}

export interface FetchOptions extends Reporting, Abortable {
  /** Peers to ask first, before any search. */
  hints?: PeerInfo[]
  /** Gives up when nothing has come for so long; `times.lookUpMs` if not said. */
  patienceMs?: number | undefined
  /** Nobody waits for it: it keeps to the budget of background fetches, and lets those of people go first. */
  background?: boolean
  /** Called when bytes of a block arrive, and each second in which this machine holds the fetch back. */
  onMoving?: () => void
}

export interface Fetcher {
  /**
   * Opens a session for content below `root`, whose providers are those of the root. Blocks live as long as `lease`; without
   * one nothing that comes is stored, for whoever only wants to look at some blocks.
   */
  session(root: CID, lease: Lease | undefined, options?: FetchOptions): FetchSession
}

export type OnProgress = (progress: Progress) => void

/** Requests to peers and their answers, of one protocol. */
export interface Calls extends AsyncDisposable {
  /**
   * Sends a request and waits for the answer, `timeoutMs` at most (default: `times.callMs`). Throws DIAL_FAILED,
   * PROTOCOL_UNSUPPORTED, STREAM_BROKEN, CALLS_FULL, TIMED_OUT, FRAME_TOO_LARGE, and CALL_REFUSED with the sentence of a
   * handler that threw, whose code the cause has. The request must not change before it is answered.
   */
  call(peer: PeerId, request: Uint8Array, options?: Abortable & { timeoutMs?: number }): Promise<Uint8Array>
}

/** Answers a request of a peer. What it throws is told to the caller as a sentence. */
export type AnswerCall = (request: Uint8Array, from: PeerId, options: Abortable) => Promise<Uint8Array>
