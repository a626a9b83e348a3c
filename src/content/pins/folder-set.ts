// The interface between a folder and its replication. A folder calls `FolderSet`; replication reads `ReplicatedFolder` and calls
// `FolderHooks`. Folders know nothing of groups and manifests, and replication knows nothing of files and versions.
import type { CID } from 'multiformats/cid'
import type { LostFiles, Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Activity } from '../../base/activity.ts'
import type { WakeableWorker } from '../../base/worker.ts'
import type { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockStore, DagOptions, Table } from '../../core/ports.ts'
import type { Term } from './locks/notices.ts'
import type { Parts } from './safety/tolerance.ts'
import type { GroupState } from './safety/verdict.ts'

/** The groups of a folder that need not be open here. */
export interface StoredSet extends Disposable {
  /** The last state whose blocks were all found in groups. */
  readonly covered: CID | undefined
  /** Reads all records again, since a notification can be lost. */
  refresh(options: Abortable): Promise<void>
  /** Asks the drivers for the copies of each group. */
  states(options: Abortable): Promise<GroupState[]>
  /** True if machines that answer now have proven all copies of every group, so that other copies of its blocks may go. */
  makesRedundant(options: Abortable): Promise<boolean>
  /** The state that a group's subject names. `earlier`: manifests that may list its blocks, besides the current ones. */
  stateOf(subject: CID, earlier: readonly CID[], options: Abortable): Promise<CID>
}

/** The groups of an open folder. It takes and gives plaintext CIDs, also for a private folder. */
export interface FolderSet extends StoredSet {
  /** Covers each new state with groups, and compacts them. */
  readonly worker: WakeableWorker
  /** False while members of an earlier release could not drive or hold the first groups. */
  readonly isActive: boolean
  /** True if the known records of its groups announce a lock. */
  readonly hasNotices: boolean
  /** True for a private folder. */
  readonly isSealed: boolean
  /** The local store, and blocks that are only in the user's files. */
  readonly readable: Pick<BlockStore, 'has' | 'get'>
  /** Calls back after each change of `covered` to a new state. The returned function stops the calls. */
  onCovered(listener: () => void): () => void

  /** Appends the ungrouped blocks that are here, without waiting for their author any longer. */
  appendNow(): void
  /** Reads the records, unless the worker has done so. */
  load(options: Abortable): Promise<void>
  /** The copies of the current state, and the files that are lost. Needs `load`. */
  status(options: Abortable): Promise<Replication>
  /** True if other machines have proven enough copies of the covered state for this one to drop its own; or `needed`. */
  isProvenElsewhere(needed?: number): Promise<boolean>
  /** Fresh reports on all groups. `isComplete`: they list every block of the state that was current at the call. */
  survey(options: Abortable): Promise<{ states: GroupState[]; isComplete: boolean }>
  /** Reads the manifests of these groups, to give each block the lowest level of a group that lists it. */
  levels(groups: readonly (GroupState & { level: number })[], options: Abortable): Promise<BlockLevels>
  /** The blocks of groups that no holder has proven. Copies of them in this store are kept from now on, until holders have. */
  keepUnproven(options: Abortable): Promise<{ cid: CID; sizeBytes: number }[]>
  /** Asks the members which of these blocks they have. */
  probe(blocks: readonly CID[], options: Abortable): Promise<Probed>

  /** Every block of some files. They must be here. */
  blocksOf(contents: readonly CID[], options: Abortable): Promise<CID[]>
  /**
   * Makes manifests of local blocks, so that others can stage them. Needs a lease. Undefined if a block cannot be read. Unless the
   * set is sealed, a block that is given whole need not be in the store yet.
   */
  list(
    blocks: readonly (CID | Block)[],
    inlineMax: { bytes: number; blocks: number },
    options: Abortable,
  ): Promise<Listed | undefined>
  /** The current state is about to become `next` by a commit. For each of its manifests, these machines have staged it. */
  noteStaged(next: OpaqueState, stagers: Parts): void
  /** For stored blocks of a private folder that came as plaintext: holding their ciphertext then takes no second copy. */
  recognize(blocks: readonly Block[], options: Abortable): Promise<void>
  /** The state that ends a commit's last manifest, as `list` named it. Undefined if no member that is here has the manifest. */
  stateIn(manifest: CID, options: Abortable): Promise<CID | undefined>
  /** The last states that holders have received completely. They are older than the records say if a writer went away during an append. */
  heldStates(options: Abortable): Promise<CID[]>
  /** The key of a group that lists a block. */
  groupOf(block: CID): string | undefined
  /** The members that hold some of the folder. */
  holders(): Set<PeerId>
  /**
   * What at least `count` machines have proven of the covered state. Undefined while the groups are changing. With `voters`,
   * one of those must have a group before it replaces a manifest, unless it has all its copies elsewhere.
   */
  provenBy(count: number, covered: OpaqueState, options: ProvenOptions): Promise<Proven | undefined>
}

export interface Probed {
  /** Blocks that no member which answered has. */
  absent: CID[]
  /** False if a member that is here did not answer. */
  isComplete: boolean
  /** Those members. */
  silent: PeerId[]
}

export interface Losses {
  /** Those of the blocks that cannot be had. */
  absent(blocks: readonly CID[]): Promise<CID[]>
  /** Members that are away and may have them. */
  away: PeerId[]
}

export interface BlockLevels {
  levelOf(block: CID): number | undefined
  /** True if this machine has a block whose level is above 0, as plaintext or sealed. */
  isHere(block: CID): boolean
  /** False if some manifest could not be read. */
  isComplete: boolean
}

export interface Listed {
  manifests: CID[]
  /** The listed blocks and those of the manifests; none if they exceed `inlineMax`. */
  blocks: Pick<Block, 'cid' | 'bytes'>[]
  /** The name under which other machines know the last block. */
  last: CID
  /** The blocks of the manifests, which the caller must store. */
  nodes: Block[]
  sizeBytes: number
}

export interface ProvenOptions extends Abortable {
  voters?: ReadonlySet<PeerId> | undefined
}

export interface Proven {
  /** True if that includes every block with links, and so the folder's map. */
  hasMap: boolean
  /** True if the groups make a staged manifest redundant. The covered state must include its commit. */
  replaces(manifest: CID): Promise<boolean>
}

/** `all`: every version, in its store. `files`: a lean or partial directory. `nothing`: it has no directory. */
export type Keeps = 'all' | 'files' | 'nothing'

/** Opaque to replication, apart from its size and the root of its map. */
export interface OpaqueState {
  readonly top?: { readonly bytes: number; readonly names: CID } | undefined
  /** The versions that S3 keeps, most current files among them. */
  readonly bucket?: { readonly bytes: number }
}

/** The part of an open folder that replication uses. src/folders documents the members. */
export interface ReplicatedFolder {
  readonly activity?: Activity | undefined
  readonly options: { id: string; name: string; isView?: boolean | undefined; isPaused?: boolean | undefined }
  readonly ids: readonly string[]
  /** The holders have the latest edits by a push, so the groups wait for a checkpoint. */
  readonly delaysGroups: boolean
  readonly isKnown: boolean | undefined
  readonly access: 'write' | 'read' | 'none'
  readonly others: readonly {
    peer: PeerId
    isWhole: boolean
    keeps?: Keeps | undefined
    trouble?: string | undefined
    grouped?: CID | null | undefined
  }[]
  readonly state: {
    readonly cid: CID | undefined
    readonly state: OpaqueState
    readonly authored: number
    readonly isCommitted: boolean
    readonly roots: {
      keeps: Keeps
      whole: CID | undefined
      written(): ReadonlyMap<string, CID>
      releaseWritten(names: string[]): Promise<void>
    }
    onChange(listener: () => void): void
    adapt(options: Abortable): Promise<void>
    between<T>(work: () => Promise<T>): Promise<T>
    bringAll(blocks: readonly CID[], options: DagOptions): Promise<void>
    join(root: CID, options: Abortable): Promise<void>
  }
  refresh(signal: AbortSignal): Promise<void>
}

export type StateLock = Term & { sizeBytes: number }

/** What needs the folder's formats or records. */
export interface FolderHooks {
  /** Where the progress of compaction is stored. */
  readonly compaction: { table: Table; key: string }
  /** The time of a purge that the next compaction follows. Only that releases the holders' custody. */
  readonly purge: { readonly dueMs: number | undefined; fulfil(dueMs: number): Promise<void> }
  /** Pins of whole states, made by an earlier release. */
  readonly legacy: {
    holders(options: Abortable): Promise<PeerId[]>
    hasPins(options: Abortable): Promise<boolean>
    release(options: Abortable): Promise<void>
  }
  readonly locks: {
    /** False if a state certainly has no locks. It reads nothing. */
    mayHave(state: OpaqueState): boolean
    stateAt(root: CID, options: Abortable): Promise<OpaqueState>
    /** The locks that only `now` has, also those that have run out. It reads what differs, and fetches nothing. */
    since(before: OpaqueState | undefined, now: OpaqueState, options: Abortable): AsyncIterable<StateLock>
  }
  copies(): number
  /** Identifies a state in a manifest. */
  basisOf(state: OpaqueState): Uint8Array
  /** True if the state has seen all that the basis had. */
  includes(state: OpaqueState, basis: Uint8Array): boolean
  /** True if the state lacks content that an earlier one had. */
  hasDropped(state: OpaqueState, before: CID, options: Abortable): Promise<boolean>
  /** Takes the groups out of the trash, unless the folder has ended. */
  restore(options: Abortable): Promise<void>
  lostFiles(losses: Losses, options: Abortable): Promise<LostFiles | undefined>
}
