// The blocks that a `StoreWriter` has accepted, and how its next transaction enters them in the catalog. The bytes of
// files and packs are durable by then.
import type { FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import type { Packed } from './disks/spread-files.ts'

export type PendingBlock =
  /**
   * A small block, or a node (a block with links). With added disks, all but nodes may go into a pack (disks/packs.ts).
   */
  | { kind: 'inline'; key: Uint8Array; bytes: Uint8Array; isNode: boolean }
  | { kind: 'file'; key: Uint8Array; sizeBytes: number; fileId: string }
  | { kind: 'reference'; key: Uint8Array; sizeBytes: number }
  | { kind: 'cloned'; key: Uint8Array; sizeBytes: number; fileId: string; offset: number }
  | { kind: 'touch'; key: Uint8Array }

/**
 * Enters a block in the catalog, within a transaction, and returns the files to delete. If another writer has stored
 * the block meanwhile, the existing copy normally stays. The new copy replaces it if the new one is in a clone, or if
 * the existing one is on an absent disk or only a reference to a user's file.
 */
export function applyPendingBlock(
  catalog: Catalog,
  leased: { readonly generation: number; readonly isHeld: boolean; readonly isCache?: boolean },
  pending: PendingBlock,
  packed: Packed | undefined,
): FileName[] {
  const old = catalog.listed(pending.key)
  // A block that is only cached gets generation 0, which is older than every lease, so no lease protects it.
  const generation = leased.isCache ? (old?.generation ?? 0) : catalog.generation
  const held = leased.isHeld && { held: { generation, isLeased: true } }
  const isInPlace =
    pending.kind !== 'cloned' &&
    old &&
    !catalog.isAbsent(old) &&
    (old.kind !== 'reference' || pending.kind === 'reference')
  if (pending.kind === 'touch' || isInPlace) {
    if (old) catalog.set(pending.key, { ...old, generation, ...held }, { old })
    if (packed) catalog.clones.note({ fileId: packed.fileId, isUnneeded: true, isLost: false })
    return pending.kind === 'file' ? [{ key: pending.key, fileId: pending.fileId }] : []
  }
  const life = { generation, since: old?.since ?? leased.generation, ...(old?.held && { held: old.held }), ...held }
  if (packed) catalog.set(pending.key, { kind: 'cloned', ...packed, ...life }, { old })
  else if (pending.kind === 'inline') {
    const place = catalog.inline.put(pending.key, pending.bytes)
    catalog.set(pending.key, { ...place, sizeBytes: pending.bytes.byteLength, ...life }, { old })
  } else if (pending.kind === 'file')
    catalog.set(pending.key, { kind: 'file', fileId: pending.fileId, sizeBytes: pending.sizeBytes, ...life }, { old })
  else if (pending.kind === 'cloned') {
    const { fileId, offset, sizeBytes } = pending
    catalog.set(pending.key, { kind: 'cloned', fileId, offset, sizeBytes, ...life }, { old })
    if (old?.kind === 'file') return [{ key: pending.key, fileId: old.fileId }]
  } else catalog.set(pending.key, { kind: 'reference', broken: false, sizeBytes: pending.sizeBytes, ...life }, { old })
  return []
}
