// The ports: the interfaces through which components use each other. Tests and simulations can substitute their own
// implementations. Stores are keyed by multihash, so all CIDs with one multihash name the same block.
//
// Terms for stored blocks:
// - A *root* is a block that garbage collection keeps with everything below it.
// - A *lease* keeps the blocks of a running operation until they have a root. To *touch* a stored block is to bring it
//   under a lease.
// - A *held* block is one that this machine keeps for the cluster.
//
// The bytes of a block can be in a user's file in three ways:
// - A *reference* (`add --reference`) stands in for the stored block, and counts as present for pins.
// - A *location* only notes where the bytes can be read. It never counts as a copy.
// - A *clone* is the store's own copy-on-write copy of the file, which the user's edits do not affect.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import type { Block, LentMemory } from './block.ts'
import type { Member, View } from './member.ts'
import type { PeerId, PeerInfo, Provider } from './peer.ts'
import type { Progress, Reporting } from './progress.ts'
import type { ReportsOutdated } from './release.ts'

// --- Blocks and their store.

/**
 * The CIDs that a block links to, in order, including duplicates. `skipRaw` allows leaving out raw links. Throws for an
 * unknown codec. Pure.
 */
export type LinksOf = (block: Block, options?: { skipRaw?: boolean }) => CID[]

/** Read options for a caller that only forwards a block's bytes. */
export interface Passing {
  /**
   * If set, the block may be returned in a borrowed buffer, which the caller must release without keeping the bytes.
   * - `true`: the block is not verified again if it was verified a moment ago and its file is unchanged.
   * - `'rehashed'`: the block is always verified.
   */
  isPassing?: boolean | 'rehashed' | undefined
}

/** Options for `BlockReader.use`, and for fetching whole DAGs. */
export interface Using extends Abortable {
  /** False if the caller writes the bytes to a file, so the store need not keep them too. */
  isKept?: boolean | undefined
  /**
   * Do not wait for a block that every supplier lacks or has sent with wrong bytes. For such a block `use` throws
   * NO_PROVIDERS, and `fetchAll` skips it.
   */
  skipsLacking?: boolean | undefined
  /** A fetch reports here how many more bytes than usual the caller may request ahead, to fill a long link. */
  onExtraBytes?: ((bytes: number) => void) | undefined
}

/** A source of verified blocks: a store, or a fetch session that also asks other peers. */
export interface BlockReader {
  /** Throws NOT_FOUND, CORRUPT or REFERENCE_CHANGED, and never returns wrong bytes. The caller must not change them. */
  get(cid: CID, options?: Abortable & Passing): Promise<Block>
  /** True for a stored block that is known to have no links under this CID's codec. Walks ask through `isLeaf`. */
  isKnownLeaf?(cid: CID): boolean
  /**
   * Runs `work` as soon as the block is available, and resolves when it is done. The block's buffer may be reused
   * afterwards. Neither a failure nor the signal interrupts work that has begun. If this method is absent, use `get`.
   */
  use?(cid: CID, work: (block: Block) => Promise<void>, options?: Using): Promise<void>
  /** Fetches many DAGs together, and fails if any is unavailable. Absent on readers that do not fetch. */
  fetchAll?(roots: readonly CID[], options?: DagOptions): Promise<void>
  /** Limits what the walks over this reader request in advance. */
  readAhead?: ReadAheadBudget | undefined
}

/** A number of blocks that many walks share for reading ahead. */
export interface ReadAheadBudget {
  /** `drop` is called when others need the walk's blocks. It must discard them, and give them back. */
  join(drop: () => void): ReadAheadShare
}

export interface ReadAheadShare {
  /** The walk's consumer has asked for more. */
  noteStep(): void
  /** False if no further block may be read ahead now. */
  take(): boolean
  giveBack(blocks: number): void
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
 * Locations of blocks in users' files. They make blocks readable and repairable, but never count as a copy, since an
 * edit can destroy the bytes. They last as long as the file matches. Changes are durable when they resolve.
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
  /** The path from which the clone can be read while its blocks are being added. */
  readonly path: string
}

/** The position of a block within a clone. */
export interface CloneRange {
  clone: Clone
  offset: number
  length: number
}

/** While a lease is held, no block written or touched under it is collected. An `isCache` lease is the exception. */
export interface Lease extends Disposable {
  readonly reason: string
  readonly isCache?: boolean
  /** With `isForPin`, a fetch adds its roots, so that what an earlier attempt has stored counts against the limit. */
  readonly pinRoots?: CID[] | undefined
  /** Bytes that became held (see HeldBytes) because this lease's writers wrote or touched them. */
  readonly newBytes: number
}

export interface LeaseOptions {
  /** Blocks written or touched under the lease count as held for the cluster (see HeldBytes). */
  isHeld?: boolean
  /** The blocks are pinned or published as soon as they are written, so `takeFresh` may vouch for them. */
  isHeldNext?: boolean
  /** The blocks are going to be pinned, so an open peer's capacity limits them. Default: `isHeldNext`. */
  isForPin?: boolean
  /** With `isForPin`: the capacity applies, but the root is kept without a pin, and its blocks are served as cached. */
  isOnlyLimited?: boolean
  /**
   * For content that is only read. The lease protects nothing, and its writers store blocks only while the cache has
   * room, so a block that was put may be absent afterwards.
   */
  isCache?: boolean
  /**
   * With `isCache`: the blocks go to the cache of mounts. Automatic garbage collections keep them until more recently
   * read blocks displace them.
   */
  isLasting?: boolean
  /** The blocks may be acknowledged without a pin, so automatic garbage collections keep them for a day. */
  isUnpinned?: boolean
  /** The blocks are only for the holder of a link, so an open peer withholds each as it is written. */
  isForLink?: boolean
  /** Decides whether each new block fits, and the store then frees no space for it. A writer waits for its promise. */
  beforeWrite?: BeforeWrite | undefined
}

/** Returns a promise only if the writer must wait. */
export type BeforeWrite = (sizeBytes: number) => Promise<unknown> | undefined

/** How much a write has yet to store, at most. Undefined if that is unknown. */
export type LeftBytes = (writtenBytes: number) => Promise<number | undefined> | number | undefined

/** A fetch whose blocks survive automatic garbage collections for a week, unless it is finished or canceled. */
export interface UnfinishedFetch {
  /** Never rejects. */
  end(outcome: 'finished' | 'canceled' | 'interrupted', fetchedBytes: number): Promise<void>
}

export interface BlockStore extends BlockReader {
  /** True if the block is stored, though it may be corrupt. Always true if its bytes follow from its CID. */
  has(cid: CID): boolean
  /** True if its bytes are only in a user's file, which the user may change or delete. */
  isReference?(cid: CID): boolean
  /** Checks that a derived block, such as a ciphertext, can still be computed. This is cheaper than computing it. */
  canDerive?(cid: CID): Promise<boolean>
  /** True, once, for a large block that was just hashed and synced under an `isHeldNext` lease. */
  takeFresh?(cid: CID): boolean
  /** Size in bytes; undefined if the block is not here. */
  sizeOf(cid: CID): number | undefined
  /**
   * The stored bytes without verification, only for callers that verify or compare them. Throws NOT_FOUND and
   * REFERENCE_CHANGED like `get`.
   */
  unverified(cid: CID, options?: Abortable): Promise<Uint8Array>
  /** Like `unverified`, in a borrowed buffer that the caller must release; undefined if that is not possible. */
  lendUnverified?(cid: CID): Promise<LentMemory | undefined>
  lease(reason: string, options?: LeaseOptions): Lease
  /** `purpose` tells apart the fetches of one root: finishing one does not end the others. */
  beginFetch?(purpose: string, root: CID): UnfinishedFetch | undefined
  /** A writer whose blocks live at least as long as the lease. */
  writer(lease: Lease): BlockWriter
}

/** Reports the loss of stored blocks through corruption, a missing file, or a change to a referenced user's file. */
export interface Losses {
  /** True from the loss of a block until a garbage collection finds that no root needs it. */
  readonly hasLosses: boolean
  /** A call without a CID means that a whole disk was lost or has returned. The returned function unsubscribes. */
  onLost(listener: (cid?: CID) => void): () => void
}

/**
 * How much of a store is held for the cluster. A block counts once, however many pins need it: from when it is written
 * or touched under an `isHeld` lease until a garbage collection finds that no held root needs it.
 */
export interface HeldBytes {
  /** In a store filled by an older version of potluck, undefined until the first garbage collection. */
  readonly heldBytes: number | undefined
  /** The total of held bytes that were ever lost. It never decreases. */
  readonly lostBytes: number
  /** The size of a held block; 0 if the block is not held or not stored. */
  heldSizeOf(cid: CID): number
  /** Calls `begin` at the start of every garbage collection. The returned function unsubscribes. */
  countHeld(begin: () => HeldCount): () => void
}

/** Every garbage collection counts the held bytes again. It gets this object from the `begin` of `countHeld`. */
export interface HeldCount {
  /** True for a pinned root that is held. */
  isHeld(root: CID): boolean
  /** Called when the recount is complete. It reflects the state at the start of the collection. */
  done(): void
}

/** Writes blocks to the store and makes them durable in batches. Disposing of it discards those not yet durable. */
export interface PutOptions extends Abortable {
  /** The bytes were read from this machine by their CID, so nobody has shown that they have them. */
  isCopy?: boolean
}

export interface BlockWriter extends AsyncDisposable {
  /** Lends a buffer for a block that will be put; undefined if none is free. The caller holds one reference. */
  lend?(sizeBytes: number): LentMemory | undefined
  /** Adds a block, which is durable after `flush`. Waits while too many bytes are in flight. Throws STORE_FULL. */
  put(block: Block, options?: PutOptions): Promise<void>
  /** Adds a block whose bytes stay in the user's file. It counts as present for pins, and is collected like others. */
  putReference(block: Block, reference: BlockReference, options?: Abortable): Promise<void>
  /** Records only a location of a block (see References), whether or not the store has a copy. */
  putLocation?(cid: CID, reference: BlockReference, options?: Abortable): Promise<void>
  /**
   * Clones a user's file without copying its bytes; undefined if the file system cannot. The clone is kept as long
   * as it contains stored blocks.
   */
  clone?(path: string): Promise<Clone | undefined>
  /**
   * Adds a block located in one of this writer's clones, replacing any other stored copy. The caller must have hashed
   * or written exactly those bytes.
   */
  putCloned?(cid: CID, range: CloneRange, options?: Abortable): Promise<void>
  /** Nothing is evicted for a write that would not fit anyway. `leftBytes` is called only on a full disk. */
  expect?(leftBytes: LeftBytes): void
  /** For a block that a fetch has received and does not put. It may be served from memory or from a user's file. */
  notePassing?(cid: CID): void
  /** Brings a block that is already here under this writer's lease; false if it is not here. */
  touch(cid: CID): boolean
  /** The size of the blocks that `put` has found new. Undefined once a commit has begun, or a file was referred to. */
  readonly newBytes?: number | undefined
  /** Makes the unflushed blocks count as held for the cluster. The caller must have an `isHeld` lease until the flush. */
  hold?(): void
  /**
   * Resolves when all blocks added so far are durable (fsync). If it throws, none may be assumed stored. `rows` is a
   * change to a table that is committed in the same transaction as the last of these blocks.
   */
  flush(options?: Abortable & { rows?: PreparedRows | undefined }): Promise<void>
}

// --- Tables.

export type TableOperation = { put: string; value: Uint8Array } | { delete: string }

/**
 * A durable, ordered map with string keys, compared by code point (as their UTF-8 bytes). Components keep their state
 * in Tables of their own.
 */
export interface Table {
  get(key: string): Uint8Array | undefined
  /** Entries with `from <= key < to`, in key order. Safe while the table changes. */
  range(bounds: { from?: string; to?: string; limit?: number }): Iterable<[key: string, value: Uint8Array]>
  /** All or nothing; resolves when durable. */
  write(operations: TableOperation[], options?: Deferrable & Shareable): Promise<void>
}

export interface Shareable {
  /** Makes the write instead of the table, in one transaction with changes of its own. Only for a store's tables. */
  commitWith?: ((rows: PreparedRows) => Promise<unknown>) | undefined
}

export interface Deferrable {
  /**
   * The change is visible at once, and becomes durable with the store's next commit. A crash may lose it, so nothing
   * outside the store may depend on it before a later change is durable.
   */
  isDeferred?: boolean | undefined
}

/** A prepared change of table rows. Calling it within a transaction of the catalog applies the change. */
export type PreparedRows = () => void

/** A table of the store, whose rows can change together with roots. */
export interface TransactionalTable extends Table {
  prepare(operations: TableOperation[]): PreparedRows
}

// --- The network.

/** A bidirectional byte stream to one peer, with back-pressure both ways. */
export interface Channel {
  readonly peer: PeerId
  readonly protocol: string
  /**
   * True if no memory is shared with the other end: the reader owns the chunks that it reads, and the writer may reuse
   * its chunks once the write has resolved.
   */
  readonly copies?: boolean
  /** Aborts with the reason when the stream breaks. Use it to cancel work done for this stream. */
  readonly gone: AbortSignal
  /**
   * Sends the pieces in order as one write, and resolves when the stream has accepted them all. Throws if the stream is
   * broken. The stream is dropped with NOT_TAKEN if the other side reads almost nothing for `times.stallMs`, and with
   * the signal's reason if a write is aborted halfway.
   */
  write(pieces: Uint8Array[], options?: Abortable): Promise<void>
  /** The next bytes, at least one piece; undefined when the other side closed cleanly. Throws when the stream broke. */
  read(options?: Abortable): Promise<Uint8Array[] | undefined>
  /** Ends our side, after what was written. */
  close(options?: Abortable): Promise<void>
  /** From now on only `close` ends our side cleanly. For protocols in which the end of the stream ends the message. */
  resetUnlessClosed?(): void
  /**
   * From now on writes wait for the other side's reader without a deadline, and slow readers on this side share a
   * budget for unread data. For applications, whose readers may pause for any time.
   */
  followReader?(): void
  /** Lets the other side send this many bytes ahead beyond `limits.streamWindowBytes`. The caller has the memory. */
  widenWindow?(extraBytes: number): void
  /** Drops the stream; pending reads and writes reject with the reason. */
  abort(reason: Error): void
}

export interface HandlerOptions {
  /** Streams of this protocol that one connection may have open at a time. */
  streamsMax: number
}

/** `addresses` are those at which the peer can be dialed, as far as that is known. */
export interface Connected extends PeerInfo {
  /** The remote address of the connection. For an inbound connection, the peer cannot be dialed there. */
  remote: string
  direction: 'in' | 'out'
  relayed: boolean
  latencyMs?: number | undefined
  /** The protocols that the peer reported through libp2p's identify. */
  protocols: string[]
}

export interface Network {
  readonly self: PeerId
  /** Multiaddrs at which others may reach this peer, with `/p2p/` tail. */
  addresses(): string[]
  connected(): Connected[]
  /** Dials a multiaddr or a known peer. Throws DIAL_FAILED with the reason. */
  connect(target: string | PeerInfo, options?: Abortable): Promise<PeerId>
  /**
   * Opens a stream with the first of `protocols` that the peer supports, dialing if necessary. Throws
   * PROTOCOL_UNSUPPORTED or DIAL_FAILED.
   */
  open(peer: PeerId | PeerInfo, protocols: string[], options?: Abortable): Promise<Channel>
  /**
   * The release of potluck that a connected peer has reported; empty for another program. Undefined until identify has
   * answered. A simulated network lacks this, since all its peers run one release.
   */
  releaseOf?(peer: PeerId): string | undefined
  /** Counts the streams of a protocol that this peer has opened to `peer` and that are not yet closed on both sides. */
  openStreams?(peer: PeerId, protocol: string): number
  /** The remote end of the system's socket to a peer, if the best connection is plain TCP. */
  tcpEndpointOf?(peer: PeerId): { host: string; port: number } | undefined
  /** Serves a protocol; the stream is aborted if the handler throws. Returns a function that stops serving. */
  handle(
    protocol: string,
    options: HandlerOptions,
    handler: (channel: Channel) => Promise<void>,
  ): Promise<() => Promise<void>>
  /** Calls back when a peer's first connection opens (after identify) or its last one closes. */
  onPeer(listen: (event: { peer: PeerId; connected: boolean }) => void): () => void
  /** Calls back when a peer that was only relayed gains a direct connection, which streams should prefer. */
  onDirect(listen: (peer: PeerId) => void): () => void
}

/** Observes the DHT's servers without sending requests. */
export interface ServerWatch {
  /** Calls back when a server appears or disconnects, for as long as the DHT runs. */
  onChange(listen: () => void): void
  isConnected(server: PeerId): boolean
}

export interface Dht {
  readonly watch?: ServerWatch
  /**
   * Just after startup, returns a promise that resolves when a bootstrap peer is known to be a DHT server or the first
   * dials have failed. After that, returns undefined.
   */
  joining?(options: Abortable): Promise<void> | undefined
  /** Whether a lookup of the multihash finds this peer as a provider. */
  listsSelf?(multihash: Uint8Array, options: Abortable): Promise<boolean>
  /** Servers in the routing table. */
  size(): number
  /** The servers nearest to SHA-256(key), nearest first, at most 20. Throws if none is known. */
  closest(key: Uint8Array, options?: Abortable): Promise<PeerInfo[]>
  /** Tells one server that this peer provides these multihashes, over one stream. */
  addProviders(server: PeerInfo, multihashes: Uint8Array[], options?: Abortable): Promise<void>
  /** Providers as they are found. Ends when the lookup ends. */
  findProviders(cid: CID, options?: Searching): AsyncIterable<PeerInfo>
  /** The addresses of a peer, as each of the servers near it knows them. */
  findAddresses?(peer: PeerId, options?: Abortable): AsyncIterable<PeerInfo>
  /**
   * Stores a value locally and on the servers nearest to its key. Returns the number of servers, which may be 0. With
   * `sparesNewer`, each server is asked first, and gets an IPNS record only if it answers that it has no newer one.
   */
  putValue(
    key: Uint8Array,
    value: Uint8Array,
    options?: Abortable & { sparesNewer?: boolean | undefined },
  ): Promise<number>
  /** The values that the nearest servers and this peer store under the key, unverified and unordered. */
  getValues(key: Uint8Array, options?: Abortable): Promise<Uint8Array[]>
  /** Deletes the stored values of such keys. From now on this peer does not store, give out or send them. */
  refuseValues?(isRefused: (key: Uint8Array) => boolean): void
}

/** Publish/subscribe by topic. Messages may be lost or duplicated; their author is authenticated. */
export interface Broadcast {
  /** Sends to the current subscribers. Returns the number of recipients, which may be 0. Throws GOSSIP_TOO_LARGE. */
  publish(topic: string, bytes: Uint8Array): Promise<number>
  /** Calls the listener for every message from another peer. The returned function unsubscribes. */
  subscribe(topic: string, listen: (message: { from: PeerId; bytes: Uint8Array }) => void): () => void
}

// --- Identity and membership.

/**
 * Signs with this peer's identity, and verifies other peers' signatures. Synchronous, so that a simulation runs in a
 * fixed order.
 */
export interface Signer {
  readonly self: PeerId
  sign(bytes: Uint8Array): Uint8Array
  /** True if the peer with this id signed these bytes. */
  verify(peer: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean
}

/** Proof that a connected peer holds the cluster's secret. Noise has proven its PeerId. */
export interface Admission {
  /**
   * This peer's proofs of membership, starting with the one that `to` can most likely check. Undefined on a hub that
   * only relays and is not a member.
   */
  proof(to?: PeerId): Uint8Array | undefined
  /** True if the peer has the member key. Takes the same time for any wrong proof. */
  proves(peer: PeerId, proof: Uint8Array): boolean
}

/** The members of this peer's cluster: the members component, as records and pins see it. */
export interface Membership extends ReportsOutdated {
  readonly self: PeerId
  /** Everyone known and not forgotten, this peer included, sorted by PeerId. Peers that left are listed as such. */
  members(): readonly Member[]
  member(peer: PeerId): Member | undefined
  /** The members from which the ring is computed. Returns the same object until they change. */
  view(): View
  /** True for a peer that has proven on this connection that it holds the secret, and is not forgotten. */
  proven(peer: PeerId): boolean
  /** All signed claims, encoded, for a peer that has another view. */
  claims(): Uint8Array[]
  /** Merges claims of any origin; forged ones are dropped. True if one was new. */
  learn(claims: Uint8Array[]): boolean
  /** Calls back when the view, a liveness or `outdated` has changed. */
  onChange(listen: (change: { view: boolean }) => void): () => void
}

// --- Finding and fetching content.

/** Finding who provides a CID: the routing component, as the exchange sees it. */
export type FindProviders = (cid: CID, options?: Searching) => AsyncIterable<Provider>

/** Options for a search for providers. */
export interface Searching extends Abortable {
  /** True for the providers to leave out, so that the search goes on to further ones. */
  skips?: ((peer: PeerId) => boolean) | undefined
  /** A busy router has asked to be queried again after this long. */
  onPause?: ((pauseMs: number) => void) | undefined
}

/** Requests a URL that a stranger has named, and follows redirects. The caller must read the body or abort. */
export type HttpsGet = (
  url: string,
  options: { accept: string; signal: AbortSignal },
) => Promise<{ status: number; retryAfter: string | undefined; body: AsyncIterable<Uint8Array> }>

export interface FetchReport {
  blocks: number
  bytes: number
  /** Payload bytes by the peer that sent them. */
  sources: Record<PeerId, number>
}

export interface DagOptions extends Using {
  /** Copies blocks that were added by reference into the store, so that they outlive the user's file. */
  copiesReferences?: boolean | undefined
  /** Called for each raw block, with the exact CID that was requested. Its buffer may be reused afterwards. */
  onLeaf?: ((cid: CID, block: Block) => void) | undefined
  /** Verifies blocks that are already stored, instead of trusting them. */
  rereads?: boolean
  /** With `rereads`: true for a stored block that needs no verification. */
  isVerified?: ((cid: CID) => boolean) | undefined
  /** Selects the links of a block to follow. The default is all links. */
  linksOf?: LinksOf
  /** Leaves out what is known to be complete here. Only for a fetch that follows all links and keeps all blocks. */
  shortcuts?: Shortcuts | undefined
}

/**
 * Lets one fetch skip the DAGs that are known to be completely stored, such as the unchanged directories in a new
 * version of a folder. Garbage collection keeps the skipped DAGs until this object is disposed of.
 */
export interface Shortcuts extends Disposable {
  /** True if the fetch has left something out. */
  readonly wereTaken: boolean
  /**
   * True if the block and all below it can be left out. Otherwise the fetch must get and lease them. `depth` is its
   * distance from the root.
   */
  skips(cid: CID, depth?: number): boolean
  /** Call once the fetch has succeeded and its blocks are durable. */
  done(roots: readonly CID[]): void
}

/**
 * Remembers the DAGs that recent fetches have found to be completely stored. The option `isHeld` considers only those
 * that were also verified and count as held.
 */
export interface KnownDags {
  shortcuts(options: { isHeld: boolean }): Shortcuts
  has(cid: CID, options: { isHeld: boolean }): boolean
  /** The root of a held DAG that contains the DAG at `cid`, if one is known. */
  above(cid: CID): CID | undefined
  /** Call when stored blocks may be damaged. */
  forget(): void
}

/** A running fetch: it finds providers as needed, takes from several at once, and stores what it verified. */
export interface FetchSession extends BlockReader, AsyncDisposable {
  /** From the store, or from peers, then stored. Throws NO_PROVIDERS, STALLED, with a reason people understand. */
  get(cid: CID, options?: Abortable): Promise<Block>
  /**
   * Stores every block of the DAG durably. Blocks already listed in the store are trusted; with `rereads` they are
   * verified, and fetched again if corrupt or missing.
   */
  fetchDag(root: CID, options?: DagOptions): Promise<void>
  fetchAll(roots: readonly CID[], options?: DagOptions): Promise<void>
  report(): FetchReport
}

export interface FetchOptions extends Reporting, Abortable {
  /** Peers to ask first, before any search. */
  hints?: PeerInfo[]
  /** Gives up after this long without receiving anything. The default is `times.lookUpMs`. */
  patienceMs?: number | undefined
  /** No user is waiting: the fetch stays within the background budget and yields to users' fetches. */
  background?: boolean
  /** Called when bytes of a block arrive, and each second in which this machine holds the fetch back. */
  onMoving?: () => void
}

export interface Fetcher {
  /**
   * Opens a session for content below `root`, using the root's providers. Fetched blocks are protected by `lease`.
   * Without a lease they are not stored, which suits callers that only inspect a few blocks.
   */
  session(root: CID, lease: Lease | undefined, options?: FetchOptions): FetchSession
}

export type OnProgress = (progress: Progress) => void

// --- Calls between peers.

/** Requests to peers and their answers, of one protocol. */
export interface Calls extends AsyncDisposable {
  /**
   * Sends a request and waits up to `timeoutMs` (default: `times.callMs`) for the answer. Throws DIAL_FAILED,
   * PROTOCOL_UNSUPPORTED, STREAM_BROKEN, CALLS_FULL, TIMED_OUT or FRAME_TOO_LARGE. If the remote handler throws, the
   * error is CALL_REFUSED with the handler's message, and its `cause` has the handler's code. The request must not
   * change before it is answered.
   */
  call(peer: PeerId, request: Uint8Array, options?: CallOptions): Promise<Uint8Array>
}

export interface CallOptions extends Abortable {
  timeoutMs?: number
  /** Sends the request on a stream of its own, so that it does not queue behind the others. For rare, small requests. */
  isUrgent?: boolean
}

/** Handles a peer's request. If it throws, the caller receives CALL_REFUSED. */
export type AnswerCall = (request: Uint8Array, from: PeerId, options: Abortable) => Promise<Uint8Array>
