// Copies the blocks of a plain state into the store of a private folder. Both use the same CIDs, so the state, its
// versions and its snapshots are unchanged. Requests name only CIDs of the plain folder, which every member already
// knows.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, FetchSession, Lease } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { reserves } from '../../core/reserves.ts'
import { walkBlocks } from '../../core/walk.ts'
import type { PrivateFolder } from '../private/private-folder.ts'
import type { ConversionDeps } from './jobs.ts'
import { conversionLimits } from './limits.ts'

interface CopyOptions extends Abortable, Reporting {
  lease: Lease
}

/**
 * Copies every node, and the content that no machine has encrypted yet. Skips blocks that no reachable member has.
 * Throws DISK_FULL.
 */
export async function copyNeeded(
  deps: ConversionDeps,
  target: PrivateFolder,
  root: CID,
  { lease, signal, onProgress }: CopyOptions,
): Promise<void> {
  // The vault replicates private folders. This view of it takes plain CIDs, and looks for their encrypted forms.
  const vault = await deps.private.deps.openVault()
  const { groups: encryptedGroups } = vault.pins.pool.sealed(target.sealing)
  await using writer = target.store.writer(lease)
  await using session = deps.fetcher.session(root, undefined, { signal, hints: deps.pins.pool.groups.reachable() })

  const copier = new Copier(deps, target, { writer, session, signal, onProgress })
  await copier.walk(root, async (nodes, leaves) => {
    const { absent: unencryptedLeaves } = await encryptedGroups.probe(copier.lacking(leaves), { signal })
    await copier.copy([...copier.lacking(nodes), ...unencryptedLeaves])
  })
}

/**
 * For a machine that keeps the whole folder: copies its locally stored content, as far as there is room. It also
 * encrypts (seals) each block once, to learn the CID of its ciphertext. From then on the machine can compute that
 * ciphertext from its own copy, and need neither fetch nor store it.
 */
export async function copyStored(
  deps: ConversionDeps,
  target: PrivateFolder,
  root: CID,
  { lease, signal }: CopyOptions,
): Promise<void> {
  await using writer = target.store.writer(lease)
  const copier = new Copier(deps, target, { writer, signal })

  try {
    // These copies are optional. Claiming extra space for the duration makes them stop before the disk is nearly full.
    using _spare = await claimRoom(deps, reserves.optionalCopyBytes)
    await copier.walk(root, async (nodes, leaves) => {
      await copier.copy(copier.lacking(leaves))

      // `seal` reads only the CIDs of the entries.
      const entries = [...nodes, ...leaves].map((cid) => ({ cid, sizeBytes: 0 }))
      await target.sealing.seal(entries, { signal })
    })
  } catch (error) {
    if (codeOf(error) !== 'DISK_FULL') throw error
  }
}

/** Reserves space in the store until the result is disposed of. Throws DISK_FULL if that would cut into the reserve. */
export async function claimRoom({ headroom }: ConversionDeps, bytes: number): Promise<Disposable | undefined> {
  // Remove the ID from `headroom.refused` afterwards, or a refusal would be reported as a folder that lacks space.
  const id = 'conversion'
  return await headroom
    ?.roomOf(id)
    .claim(bytes)
    .finally(() => headroom.refused.delete(id))
}

interface CopierParts extends Abortable, Reporting {
  writer: BlockWriter
  /** Without a session, only locally stored blocks are copied. */
  session?: FetchSession
}

class Copier {
  readonly #deps: ConversionDeps
  readonly #target: PrivateFolder
  readonly #parts: CopierParts
  #doneBytes = 0

  constructor(deps: ConversionDeps, target: PrivateFolder, parts: CopierParts) {
    this.#deps = deps
    this.#target = target
    this.#parts = parts
  }

  /**
   * Passes the blocks below `root` to `onBatch`. Nodes that neither store has are copied first, to follow their links.
   */
  async walk(root: CID, onBatch: (nodes: CID[], leaves: CID[]) => Promise<void>): Promise<void> {
    const { linksOf } = this.#deps.private.deps
    const { signal } = this.#parts

    const nodes: CID[] = []
    const leaves: CID[] = []
    // `splice(0)` returns the collected blocks and empties the list for the next batch.
    const flush = (): Promise<void> => onBatch(nodes.splice(0), leaves.splice(0))
    const visit = (cid: CID, kind: string): Promise<void> | undefined => {
      if (kind === 'data') leaves.push(cid)
      else nodes.push(cid)

      const isBatchFull = nodes.length + leaves.length >= conversionLimits.blocksProbed
      return isBatchFull ? flush() : undefined
    }

    const readable = { has: (cid: CID) => this.#isInEitherStore(cid), get: (cid: CID) => this.#readNode(cid) }
    const fetch = (missingNodes: CID[]): Promise<void> => this.copy(missingNodes)
    await walkBlocks({ ...this.#deps, readable, linksOf }, root, visit, { fetch, signal })
    await flush()
  }

  #isInEitherStore(cid: CID): boolean {
    return this.#target.store.has(cid) || this.#deps.store.readable.has(cid)
  }

  /** Reads a node from the store that has it. If that fails, the node is copied into the private store first. */
  async #readNode(cid: CID): Promise<Block> {
    const privateStore = this.#target.store
    const plainStore = this.#deps.store.readable
    const { signal } = this.#parts

    const store = privateStore.has(cid) ? privateStore : plainStore
    const stored = await store.get(cid, { signal }).catch(missingBlock)
    if (stored) return stored

    return await this.copy([cid]).then(() => privateStore.get(cid, { signal }))
  }

  /** Returns the blocks that the private store lacks, and leases the others. */
  lacking(blocks: readonly CID[]): CID[] {
    return blocks.filter((cid) => !this.#parts.writer.touch(cid))
  }

  /** Copies blocks into the private store, fetching them if needed. They are durable when this resolves. */
  async copy(blocks: readonly CID[]): Promise<void> {
    const { store, pins } = this.#deps
    const { session, writer, signal } = this.#parts
    const elsewhere: CID[] = []
    await eachOf(blocks, conversionLimits.blocksAtOnce, async (cid) => {
      const block = store.readable.has(cid) && (await store.readable.get(cid, { signal }).catch(missingBlock))
      signal?.throwIfAborted()
      if (block) await this.#put(block)
      else elsewhere.push(cid)
    })

    if (session && elsewhere.length > 0) {
      // Probe first: fetching a block that no member has would search for half a minute.
      const probed = await pins.pool.groups.probe(elsewhere, { signal })
      const absent = new Set(probed.absent)
      const present = elsewhere.filter((cid) => !absent.has(cid))
      await eachOf(present, conversionLimits.blocksAtOnce, async (cid) => this.#put(await session.get(cid, { signal })))
    }

    await writer.flush({ signal })
  }

  async #put(block: Block): Promise<void> {
    const { writer, signal, onProgress } = this.#parts
    using _room = await claimRoom(this.#deps, block.bytes.byteLength)
    await writer.put(block, { signal })
    this.#doneBytes += block.bytes.byteLength
    onProgress?.({ phase: 'copying', done: this.#doneBytes, unit: 'bytes' })
  }
}
