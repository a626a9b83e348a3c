// What a writer has taken, and how its commit enters that in the catalog. The bytes of files and packs are durable by then.
import type { FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import type { Packed } from './disks/spread-files.ts'

export type Kept =
  /** Unless it is a node, a home with disks puts it into a pack. */
  | { kind: 'inline'; key: Uint8Array; bytes: Uint8Array; isNode: boolean }
  | { kind: 'file'; key: Uint8Array; sizeBytes: number; fileId: string }
  | { kind: 'reference'; key: Uint8Array; sizeBytes: number }
  | { kind: 'cloned'; key: Uint8Array; sizeBytes: number; fileId: string; offset: number }
  | { kind: 'touch'; key: Uint8Array }

/**
 * Runs inside the transaction, and returns the files to delete. What another writer brought meanwhile stays, and the file of this one
 * is then not needed. A copy on an absent disk is replaced.
 */
export function applyKept(
  catalog: Catalog,
  leased: { readonly generation: number; readonly isHeld: boolean; readonly isCache?: boolean },
  kept: Kept,
  packed: Packed | undefined,
): FileName[] {
  const old = catalog.listed(kept.key)
  // Generation 0 is older than every lease.
  const generation = leased.isCache ? (old?.generation ?? 0) : catalog.generation
  const held = leased.isHeld && { held: { generation, isLeased: true } }
  const isInPlace =
    kept.kind !== 'cloned' && old && !catalog.isAbsent(old) && (old.kind !== 'reference' || kept.kind === 'reference')
  if (kept.kind === 'touch' || isInPlace) {
    if (old) catalog.set(kept.key, { ...old, generation, ...held }, { old })
    if (packed) catalog.clones.note({ fileId: packed.fileId, isUnneeded: true, isLost: false })
    return kept.kind === 'file' ? [{ key: kept.key, fileId: kept.fileId }] : []
  }
  const life = { generation, since: old?.since ?? leased.generation, ...(old?.held && { held: old.held }), ...held }
  if (packed) catalog.set(kept.key, { kind: 'cloned', ...packed, ...life }, { old })
  else if (kept.kind === 'inline') {
    const place = catalog.inline.put(kept.key, kept.bytes)
    catalog.set(kept.key, { ...place, sizeBytes: kept.bytes.byteLength, ...life }, { old })
  } else if (kept.kind === 'file')
    catalog.set(kept.key, { kind: 'file', fileId: kept.fileId, sizeBytes: kept.sizeBytes, ...life }, { old })
  else if (kept.kind === 'cloned') {
    const { fileId, offset, sizeBytes } = kept
    catalog.set(kept.key, { kind: 'cloned', fileId, offset, sizeBytes, ...life }, { old })
    if (old?.kind === 'file') return [{ key: kept.key, fileId: old.fileId }]
  } else catalog.set(kept.key, { kind: 'reference', broken: false, sizeBytes: kept.sizeBytes, ...life }, { old })
  return []
}
