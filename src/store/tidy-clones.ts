// What becomes of clones that some of their blocks have left. A user has changed the file, so that the clone has a room of its own and
// the newer one has most of its blocks; or part of what was in the file is needed by nobody, and must really go. The blocks that are
// left are then written as those of others are, and the clone is removed.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { Abortable } from '../base/abort.ts'
import { codeOf } from '../base/errors.ts'
import { codecs } from '../core/block.ts'
import { limits } from '../core/limits.ts'
import type { BlockReader } from '../core/ports.ts'
import { adopt } from './adopt.ts'
import { type BlockFiles, cloneName, type FileName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import type { Thinned } from './clones.ts'
import { isUnreadable } from './errors.ts'

interface TidyDeps {
  catalog: Catalog
  files: BlockFiles
  reader: BlockReader
}

/** Nobody else removes or adopts files meanwhile. May be stopped at any moment. */
export async function tidyClones(deps: TidyDeps, options: Abortable): Promise<void> {
  for (const thinned of deps.catalog.clones.thinned())
    try {
      await tidy(deps, thinned, options)
    } catch (error) {
      // The next one may only have to go, and makes room for this one.
      if (codeOf(error) !== 'STORE_FULL') throw error
    }
}

async function tidy(deps: TidyDeps, { fileId, isUnneeded, isLost }: Thinned, { signal }: Abortable): Promise<void> {
  const { catalog, files } = deps
  const name = cloneName(fileId)
  // Blocks are still coming to it.
  if (files.isUnderway(name)) return
  const sizeBytes = await files.sizeOf(name)
  // Somebody may bring it back.
  if (sizeBytes === undefined && catalog.clones.has(fileId)) return
  const keys = catalog.clones.of(fileId)
  const leftBytes = keys.reduce((sum, key) => sum + (catalog.entry(key)?.sizeBytes ?? 0), 0)
  const isWorthIt = keys.length > 0 && !isUnneeded && 2 * leftBytes > (sizeBytes ?? 0)
  if (!isWorthIt) {
    for (let at = 0; at < keys.length; at += together) {
      signal?.throwIfAborted()
      await moveOut(deps, fileId, keys.slice(at, at + together))
    }
    // Never while a block lies in it.
    if (catalog.clones.has(fileId)) return
    // What could not be read then may be back, and the only copy.
    if (!(isLost && (await adopt(catalog, files, name)))) await files.remove([name])
  }
  await catalog.change(() => catalog.clones.looked(fileId))
}

/** Blocks that one commit pays for. */
const together = 16

async function moveOut({ catalog, files, reader }: TidyDeps, cloneId: string, keys: Uint8Array[]): Promise<void> {
  const written: (FileName & { bytes: Uint8Array })[] = []
  let unneeded: FileName[] = written
  try {
    for (const key of keys) {
      const bytes = await bytesOf(reader, key)
      if (!bytes) continue
      const fileId = bytes.byteLength > limits.inlineBytesMax ? await files.write(key, bytes) : ''
      written.push({ key, fileId, bytes })
    }
    await files.syncShards(written.filter(isFile))
    unneeded = await catalog.change(() =>
      written.filter(({ key, fileId, bytes }) => {
        const old = catalog.entry(key)
        if (old?.kind !== 'cloned' || old.fileId !== cloneId) return true
        const { sizeBytes, generation, since, held } = old
        const life = { sizeBytes, generation, since, held }
        if (fileId === '') void catalog.inline.put(key, bytes)
        catalog.set(key, fileId === '' ? { kind: 'inline', ...life } : { kind: 'file', fileId, ...life })
        return false
      }),
    )
  } finally {
    await files.remove(unneeded.filter(isFile)).catch(() => {})
    files.settle(written)
  }
}

function isFile({ fileId }: FileName): boolean {
  return fileId !== ''
}

/** Undefined for one that has rotted, and is not listed any more. */
async function bytesOf(reader: BlockReader, key: Uint8Array): Promise<Uint8Array | undefined> {
  try {
    return (await reader.get(CID.createV1(codecs.raw, Digest.decode(key)))).bytes
  } catch (error) {
    if (isUnreadable(error)) return undefined
    throw error
  }
}
