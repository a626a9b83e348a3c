// Builds and reads the manifests of a commit. To make a commit durable before its blocks are in groups, other machines
// *stage* it: they temporarily hold manifests that list its new blocks, the folder's new state last. In a private
// folder the manifests list *sealed* (encrypted) blocks.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { FolderSet, Listed } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { groupLimits } from './limits.ts'
import { buildManifest, bytesOf, entryOf, noContents } from './manifest.ts'

type StagingSet = Pick<FolderSet, 'isSealed' | 'probe'>

export class StagedManifests {
  readonly #deps: FolderDeps
  readonly #set: StagingSet

  constructor(deps: FolderDeps, set: StagingSet) {
    this.#deps = deps
    this.#set = set
  }

  /** Builds the manifests with which other machines stage these blocks. Undefined if a block cannot be read. */
  async list(
    given: readonly (CID | Block)[],
    inlineMax: { bytes: number; blocks: number },
    options: Abortable,
  ): Promise<Listed | undefined> {
    const { readable, sealing, random } = this.#deps

    const blocks = given.map((block) => (block instanceof Block ? block : { cid: block, bytes: undefined }))
    const unsealed = blocks.map(({ cid, bytes }) => entryOf(cid, bytes?.byteLength ?? readable.sizeOf(cid) ?? 0))
    const entries = (await sealing?.seal(unsealed, options)) ?? unsealed
    // `seal` leaves out the blocks that it cannot read.
    if (entries.length < unsealed.length) return undefined

    // Random bytes make the manifests unique. Otherwise two commits of the same content would share a manifest, and
    // releasing the first would release the second too.
    const basis = random.bytes(8)
    const manifests = Array.from(chunksOf(entries, groupLimits.blocksMax), (live) =>
      buildManifest({ ...noContents, live }, basis, this.#set.isSealed),
    )
    const manifestBlocks = manifests.flatMap(({ blocks }) => blocks)

    // For a small commit, return the bytes too, so that they can be sent along with the manifests.
    const sizeBytes = bytesOf(entries)
    const isSmall = sizeBytes <= inlineMax.bytes && entries.length <= inlineMax.blocks
    const read = async ({ cid }: { cid: CID }, at: number): Promise<Listed['blocks'][number]> => {
      const givenBytes = sealing ? undefined : blocks[at]!.bytes
      return { cid, bytes: givenBytes ?? (await readable.unverified(cid)) }
    }
    const inlineBlocks = isSmall ? [...(await Promise.all(entries.map(read))), ...manifestBlocks] : []

    const last = this.#set.isSealed ? entries.at(-1)!.cid : blocks.at(-1)!.cid
    return {
      manifests: manifests.map(({ root }) => root),
      blocks: inlineBlocks,
      last,
      sizeBytes,
      nodes: manifestBlocks,
    }
  }

  /** The state of a staged commit, which is the last block in its last manifest. Undefined if that cannot be read. */
  async stateIn(manifest: CID, options: Abortable): Promise<CID | undefined> {
    const { groups } = this.#deps
    const { absent } = await this.#set.probe([manifest], options)
    if (absent.length > 0) return undefined

    const contents = await groups.contents({ cid: manifest.toString(), holders: groups.here() }, options)
    if (!contents || contents === 'lost') return undefined

    const last = contents.live.at(-1)?.cid
    if (!last || this.#set.isSealed) return last

    // Manifests list every block with the raw codec, so restore the codec that a state has.
    return CID.createV1(codecs.dagCbor, last.multihash)
  }
}
