// Reads a block from where its catalog entry says it is: the catalog itself, a block file, a clone or a user's file. A
// block that turns out to be damaged or missing is repaired if possible, and otherwise recorded as lost.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Block, impliedBytes } from '../../core/block.ts'
import { cloneName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import type { SpreadFiles } from './disks/spread-files.ts'
import { type Entry, isSameCopy } from './entry.ts'
import { notFound, referenceChanged, StoreError } from './errors.ts'
import type { LeafMarks } from './leaf-marks.ts'
import type { StoreReferences } from './references.ts'
import { discard } from './repair.ts'

interface StoredReadsDeps {
  catalog: Catalog
  files: SpreadFiles
  references: StoreReferences
  leafMarks: LeafMarks
  log: Log
  /** Called with the number of blocks found corrupt or missing, whether or not they can be repaired. */
  onDamage: (blocks: number) => void
  onLost: (cid: CID) => void
}

export class StoredReads {
  readonly #deps: StoredReadsDeps
  readonly #catalog: Catalog
  readonly #files: SpreadFiles

  constructor(deps: StoredReadsDeps) {
    this.#deps = deps
    this.#catalog = deps.catalog
    this.#files = deps.files
  }

  async verified(cid: CID, options: Abortable): Promise<Block> {
    const { entry, bytes } = await this.unverified(cid, options)
    // A referenced block was verified when it was read. Hashing dominates the cost of a read, so do not repeat it.
    const block = entry?.kind === 'reference' ? Block.known(cid, bytes) : Block.matching(cid, bytes)
    if (block && entry) this.#deps.leafMarks.noteRead(block, entry)
    if (block) return block

    if (entry) await this.repairOrDiscard([{ key: cid.multihash.bytes, entry }])
    throw new StoreError(
      'CORRUPT',
      `block ${cid} has rotted (its data on the disk is damaged); it was set aside, and can be fetched again`,
    )
  }

  async unverified(cid: CID, { signal }: Abortable): Promise<{ entry?: Entry; bytes: Uint8Array }> {
    signal?.throwIfAborted()

    const implied = impliedBytes(cid)
    if (implied) return { bytes: implied }

    const key = cid.multihash.bytes
    const entry = this.#catalog.entry(key)
    if (!entry) throw notFound(cid)

    if (entry.kind === 'reference') return { entry, bytes: await this.#readReferenced(cid, entry) }
    const bytes = entry.kind === 'inline' ? this.#catalog.inline.get(key, entry) : await this.#readFile(cid, key, entry)
    if (bytes) return { entry, bytes }

    // Either the block was collected or rewritten since its entry was read, or the disk has lost the file.
    const current = this.#catalog.entry(key)
    if (!current) throw notFound(cid)

    const wasRewritten = JSON.stringify(current) !== JSON.stringify(entry)
    if (wasRewritten) return await this.unverified(cid, { signal })

    await this.repairOrDiscard([{ key, entry: current }])
    throw new StoreError('CORRUPT', `the file of block ${cid} is gone from the disk; it can be fetched again`)
  }

  async #readFile(cid: CID, key: Uint8Array, entry: Entry & { fileId: string }): Promise<Uint8Array | undefined> {
    try {
      if (entry.kind === 'cloned') return await this.#files.read(cloneName(entry.fileId), entry)
      return await this.#files.read({ key, ...entry })
    } catch (error) {
      // Treat a bad sector as a corrupt block. If quarantining the file fails too, the whole disk has failed.
      if (codeOf(error) !== 'EIO') throw error
      await this.repairOrDiscard([{ key, entry }])
      const why = `the disk cannot read block ${cid} any more; it was set aside, and can be fetched again`
      throw new StoreError('CORRUPT', why, { cause: error })
    }
  }

  async #readReferenced(cid: CID, entry: Entry & { kind: 'reference' }): Promise<Uint8Array> {
    const block = await this.#deps.references.read(cid)
    const path = block ? undefined : this.#deps.references.pathsOf(cid)[0]
    await this.#setBroken(cid, entry, !block)
    if (!block) throw referenceChanged(cid, path)
    return block.bytes
  }

  async #setBroken(cid: CID, entry: Entry & { kind: 'reference' }, broken: boolean): Promise<void> {
    if (entry.broken === broken) return

    const key = cid.multihash.bytes
    await this.#catalog.change(() => {
      const current = this.#catalog.entry(key)
      if (current?.kind === 'reference') this.#catalog.set(key, { ...current, broken })
    })
    if (broken) this.#deps.onLost(cid)
  }

  /** Repairs each unreadable block, or records it as lost (repair.ts). Returns the blocks that it handled. */
  repairOrDiscard(unreadable: Listed[]): Promise<Listed[]> {
    // Ignore blocks whose catalog entry has been removed or now names another copy. Their files are not lost: a
    // collection or a move to another disk changes the entry first and then deletes the file.
    const failed = unreadable.filter(({ key, entry }) => isSameCopy(this.#catalog.entry(key), entry))
    if (failed.length > 0) this.#deps.onDamage(failed.length)

    const { catalog, files, references, log, onLost } = this.#deps
    return discard({ catalog, files, references, log, onLost }, failed)
  }
}
