// The blocks that a `StoreWriter` has accepted, and how its next transaction enters them in the catalog. The bytes of
// files and packs (files of many small blocks) are durable by then. A `touch` stores nothing: it gives a stored block
// the catalog's current *generation*, by which the writer's lease protects it from garbage collection.
import type { FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import type { Packed } from './disks/spread-writer.ts'
import type { Entry, Life } from './entry.ts'

export type PendingBlock = Pick<Life, 'leafCodec'> & PendingCopy

type PendingCopy =
  /** A small block, or a node (a block with links). With added disks, a small block may go into a pack instead. */
  | { kind: 'inline'; key: Uint8Array; bytes: Uint8Array; isNode: boolean }
  | { kind: 'file'; key: Uint8Array; sizeBytes: number; fileId: string }
  | { kind: 'reference'; key: Uint8Array; sizeBytes: number }
  /** A block in a *clone*: a copy of a user's file that shares disk space with it (clones.ts). */
  | { kind: 'cloned'; key: Uint8Array; sizeBytes: number; fileId: string; offset: number }
  | { kind: 'touch'; key: Uint8Array }

/** The lease under which a block is written. */
interface WriterLease {
  /** The catalog's generation when the lease began. */
  readonly generation: number
  /** Its blocks count against the space that this peer offers to the cluster. */
  readonly isHeld: boolean
  /** Its blocks are only cached, and it does not protect them. */
  readonly isCache?: boolean
}

/**
 * Enters a block in the catalog, within a transaction, and returns the files to delete. If another writer has stored
 * the block meanwhile, the existing copy normally stays. The new copy replaces it if the new one is in a clone, or if
 * the existing one is on an absent disk or only a reference to a user's file.
 *
 * `packed` is the block's place in a pack, if it was written to one. The catalog treats a pack like a clone, since both
 * are files with many blocks.
 */
export function applyPendingBlock(
  catalog: Catalog,
  lease: WriterLease,
  pending: PendingBlock,
  packed: Packed | undefined,
): FileName[] {
  const { key } = pending
  const old = catalog.listed(key)

  const { generation, held } = protectionOf(catalog, lease, old)
  const leafCodec = old?.leafCodec ?? pending.leafCodec

  if (pending.kind === 'touch' || keepsOldCopy(catalog, old, pending)) {
    if (old) catalog.set(key, { ...old, generation, held, leafCodec }, { old })
    // The new copy is redundant: flag its pack for compaction, or have its file deleted.
    if (packed) catalog.clones.note({ fileId: packed.fileId, isUnneeded: true, isLost: false })
    return pending.kind === 'file' ? [{ key, fileId: pending.fileId }] : []
  }

  // `since` says from when on the store has had the block. Replacing its copy does not change that.
  const since = old?.since ?? lease.generation
  const life = { generation, since, held, leafCodec }
  const entry: Entry = packed ? { kind: 'cloned', ...packed, ...life } : newEntry(catalog, pending, life)
  catalog.set(key, entry, { old })

  const replacesFile = pending.kind === 'cloned' && old?.kind === 'file'
  return replacesFile ? [{ key, fileId: old.fileId }] : []
}

/** The fields of an entry that say which leases protect the block, and whether it counts against the offered space. */
function protectionOf(catalog: Catalog, lease: WriterLease, old: Entry | undefined): Pick<Life, 'generation' | 'held'> {
  // Caching a block leaves its generation as it is. A new one gets 0, which is older than every lease, so no lease
  // protects it.
  const oldGeneration = old?.generation ?? 0
  const generation = lease.isCache ? oldGeneration : catalog.generation
  if (!lease.isHeld) return { generation, held: old?.held }

  // `isLeased` records that a write has made the block count, and not a garbage collection.
  return { generation, held: { generation, isLeased: true } }
}

function keepsOldCopy(catalog: Catalog, old: Entry | undefined, pending: PendingBlock): boolean {
  if (!old || pending.kind === 'cloned' || catalog.isAbsent(old)) return false

  const replacesReferenceWithCopy = old.kind === 'reference' && pending.kind !== 'reference'
  return !replacesReferenceWithCopy
}

/** The entry for a block that is not in a pack. Stores the bytes of an inline block. */
function newEntry(
  catalog: Catalog,
  pending: Exclude<PendingBlock, { kind: 'touch' }>,
  life: Omit<Life, 'sizeBytes'>,
): Entry {
  switch (pending.kind) {
    case 'inline': {
      const place = catalog.inline.put(pending.key, pending.bytes)
      return { ...place, sizeBytes: pending.bytes.byteLength, ...life }
    }
    case 'file':
      return { kind: 'file', fileId: pending.fileId, sizeBytes: pending.sizeBytes, ...life }
    case 'cloned':
      return { kind: 'cloned', fileId: pending.fileId, offset: pending.offset, sizeBytes: pending.sizeBytes, ...life }
    case 'reference':
      return { kind: 'reference', broken: false, sizeBytes: pending.sizeBytes, ...life }
  }
}
