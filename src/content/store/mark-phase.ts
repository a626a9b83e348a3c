// The mark phase of garbage collection: walks the DAGs of all roots and records in memory which blocks they reach.
//
// There are two kinds of roots. A *pin* was complete when it was made. A *named root* may lack blocks that were never
// fetched, and still counts as complete.
//
// A node (a block that links to others) can be absent for two reasons. If it was never fetched, it has no children to
// keep. If it was lost, its children may be the only copies and cannot be identified. Every block that the store had at
// the time of the loss is then protected, until the node is back or no root needs it. The catalog records each loss
// with its *generation*, the counter by which blocks are dated. A *held* block is one that is kept for the cluster.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { bytesOfText, textOf } from '../../base/bytes.ts'
import { codeOf } from '../../base/errors.ts'
import { type Block, codecs, impliedBytes } from '../../core/block.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { hide, secretIn } from '../../core/sealed.ts'
import { keyOfNode } from '../../core/walk.ts'
import type { Aliases } from './aliases.ts'
import type { Catalog } from './catalog.ts'
import type { Root } from './gc-roots.ts'
import type { LeafMarks } from './leaf-marks.ts'
import { storeLimits } from './limits.ts'
import { FingerprintSet, type Hash } from './mark-sets.ts'
import { flagsOf, WalkedNodes } from './walked-nodes.ts'

export interface MarkPhaseDeps {
  catalog: Catalog
  reader: BlockReader
  linksOf: LinksOf
  leafMarks: LeafMarks
  aliases?: Pick<Aliases, 'get'>
  /** True if a node shows that its child has no links, although the child's codec allows them. May throw. */
  isChunkOf?: ((parent: Block, child: CID) => boolean) | undefined
  /** Called once for each block that is marked. */
  onMarked?: (key: Uint8Array) => void
}

/** A block to visit, and the node that links to it. */
interface Visit {
  cid: CID
  parent?: Block
}

export class MarkPhase {
  readonly #deps: MarkPhaseDeps
  readonly #options: Abortable & Reporting
  readonly #held: FingerprintSet
  readonly #notHeld: FingerprintSet
  readonly #walkedNodes: WalkedNodes
  #steps = 0
  /**
   * Blocks first stored in this generation or earlier must be kept, because they may be descendants of a lost node. -1
   * if no node is lost.
   */
  protectedUpTo = -1
  /** Absent nodes of pins that have no loss record yet, by the text of their key. */
  readonly unrecordedLosses = new Map<string, Uint8Array>()

  constructor(deps: MarkPhaseDeps, hash: Hash, options: Abortable & Reporting) {
    this.#deps = deps
    this.#options = options
    this.#held = new FingerprintSet(hash)
    this.#notHeld = new FingerprintSet(hash)
    this.#walkedNodes = new WalkedNodes(hash)
  }

  isHeld(key: Uint8Array): boolean {
    return this.#held.has(key)
  }

  isMarked(key: Uint8Array): boolean {
    return this.#notHeld.has(key) || this.#held.has(key)
  }

  /** Whether the block is kept with everything below it, and whether all of that is held for the cluster. */
  keepsWhole(nodeKey: string, { isLeaf }: { isLeaf: boolean }): 'held' | 'kept' | undefined {
    // `keyOfNode` gives the codec, a space and the multihash.
    const key = bytesOfText(nodeKey.slice(nodeKey.indexOf(' ') + 1))
    if (!this.isMarked(key)) return undefined

    if (isLeaf) return this.isHeld(key) ? 'held' : 'kept'

    return this.#walkedNodes.fullWalkOf(nodeKey)
  }

  /** Marks what a root keeps. Returns false if a pin lacks a block, or a named root has lost a node. */
  async mark(root: Root, isHeld: boolean): Promise<boolean> {
    const flags = flagsOf({ isFull: !root.metadataOnly, isHeld })
    let isComplete = true
    const toVisit: Visit[] = [{ cid: root.cid }]

    while (toVisit.length > 0) {
      const visit = toVisit.pop()!
      const { cid } = visit
      this.#steps++
      if (this.#steps % storeLimits.collectBatchBlocks === 0) await this.#pause()

      // An encrypted block can be recreated from its plaintext (aliases.ts). Keep that instead, if the store has it.
      const plaintext = this.#deps.aliases?.get(cid)?.hidden
      if (plaintext) {
        toVisit.push({ cid: plaintext })
        if (this.#hasOwnBytes(plaintext)) continue
      }

      const key = cid.multihash.bytes
      const isLeaf = cid.code === codecs.raw || !root.recursive
      if (!isLeaf && !this.#walkedNodes.begin(keyOfNode(cid), flags)) continue

      // Marked even if absent: it may be restored before the sweep.
      this.#markKey(key, isHeld)

      if (isLeaf) {
        // A named root may lack leaves.
        isComplete &&= root.isNamed || this.#isAvailable(cid)
      } else {
        const isIntact = await this.#expand(visit, root, toVisit)
        isComplete &&= isIntact
      }
    }

    return isComplete
  }

  #markKey(key: Uint8Array, isHeld: boolean): void {
    const { onMarked } = this.#deps
    if (onMarked && !this.isMarked(key)) onMarked(key)

    if (isHeld) this.#held.add(key)
    else if (!this.#held.has(key)) this.#notHeld.add(key)
  }

  #isAvailable(cid: CID): boolean {
    // The bytes of some blocks are implied by their CID, and never stored.
    return impliedBytes(cid) !== undefined || this.#deps.catalog.has(cid.multihash.bytes)
  }

  /** False if the store lacks the block, or only has a reference to its bytes in a user's file. */
  #hasOwnBytes(cid: CID): boolean {
    const entry = this.#deps.catalog.entry(cid.multihash.bytes)
    return entry !== undefined && entry.kind !== 'reference'
  }

  /** Queues the children of a node. Returns false if the node makes its root incomplete. */
  async #expand(visit: Visit, root: Root, toVisit: Visit[]): Promise<boolean> {
    const { cid } = visit
    const { catalog, reader, leafMarks } = this.#deps
    const { signal } = this.#options
    const key = cid.multihash.bytes

    if (leafMarks.has(cid)) return root.isNamed || this.#isAvailable(cid)

    // A node on a disconnected disk is not available, but the catalog still lists it. It is not treated as absent, and
    // reading it fails below.
    const isKnown = this.#isAvailable(cid) || catalog.listed(key)
    if (!isKnown) return this.#noteAbsent(visit, root)

    let block: Block
    try {
      block = await reader.get(cid, { signal })
    } catch (error) {
      signal?.throwIfAborted()

      // The read found the node corrupt, and the store has dropped it.
      const wasDropped = codeOf(error) === 'CORRUPT' && !catalog.listed(key)
      if (wasDropped) return this.#noteAbsent(visit, root)

      // The node's children are unknown, and the error may be temporary (such as too many open files). Protect all
      // blocks, so that this collection deletes nothing.
      this.protectedUpTo = Number.POSITIVE_INFINITY
      return false
    }

    try {
      this.#queueLinks(cid, block, root, toVisit)
      return true
    } catch {
      // The block cannot be decoded, so no children were ever fetched through it, and none need protection. Blocks that
      // were never fetched make a pin incomplete, but not a named root.
      return root.isNamed
    }
  }

  #queueLinks(cid: CID, block: Block, root: Root, toVisit: Visit[]): void {
    const { linksOf, leafMarks } = this.#deps
    const skipRaw = root.metadataOnly === true
    // A private folder's plaintext is stored under *hidden* CIDs, which include a secret. The links in a node lack that
    // secret, so it is copied from the node's own CID.
    const secret = secretIn(cid)

    const links = linksOf(block, { skipRaw })
    // With `skipRaw`, an empty list does not show that the block has no links.
    if (links.length === 0 && !skipRaw) leafMarks.noteLinkless(block)

    for (const link of links) {
      if (skipRaw && link.code === codecs.raw) continue
      toVisit.push({ cid: secret ? hide(link, secret) : link, parent: block })
    }
  }

  /** Handles a node that the store does not have. Returns false if it was lost, which makes its root incomplete. */
  #noteAbsent(visit: Visit, root: Root): boolean {
    const { catalog } = this.#deps
    const key = visit.cid.multihash.bytes
    const lostIn = catalog.lostIn(key)
    const wasNeverFetched = lostIn === undefined && root.isNamed
    if (wasNeverFetched) return true

    // No block can be below a chunk of a file, so none needs protection.
    if (this.#isChunk(visit)) return false

    // A pin was complete when it was made, so its node was lost even if there is no record of that: an older potluck
    // recorded no losses. Have the loss recorded now.
    if (lostIn === undefined) this.unrecordedLosses.set(textOf(key), key)
    this.protectedUpTo = Math.max(this.protectedUpTo, lostIn ?? catalog.generation)
    return false
  }

  #isChunk({ cid, parent }: Visit): boolean {
    try {
      return parent !== undefined && this.#deps.isChunkOf?.(parent, cid) === true
    } catch {
      // A malformed parent shows nothing, so its child is treated like any other node.
      return false
    }
  }

  async #pause(): Promise<void> {
    const { signal, onProgress } = this.#options
    const total = this.#deps.catalog.counts.blocks
    const done = Math.min(total, this.#held.size + this.#notHeld.size)
    onProgress?.({ phase: 'marking', done, total, unit: 'blocks' })

    await this.#deps.catalog.pause()
    signal?.throwIfAborted()
  }
}
