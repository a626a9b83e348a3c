// Generates content from a seed: small DAGs with one root and a few leaves. Some leaves occur in several DAGs, as
// chunks of real files do. The leaves contain random bytes.
import type { CID } from 'multiformats/cid'
import { bytesField } from '../../../base/protobuf.ts'
import type { Random } from '../../../base/random.ts'
import { unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import { fileBlock, partOf } from '../../../content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../../core/block.ts'
import { encodeCbor } from '../../../core/cbor.ts'
import { pick } from '../random.ts'

export interface Dag {
  /** The DAG's name in failure reports, such as `d1`. */
  name: string
  root: CID
  /** The DAG's blocks, without duplicates, and with the root last. */
  blocks: readonly Block[]
  sizeBytes: number
}

const usualLeavesMost = 8
const leafLeastBytes = 100
export const leafMostBytes = 40_000
const sharedShare = 0.15
/** The fraction of DAGs that equal an earlier one except for one leaf, like a folder after one edit. */
const versionShare = 0.3
/** The number of recent leaves that a new DAG may reuse. */
const sharedMost = 30
/** The number of nodes that one append adds. Some are long, since a peer remembers only the blocks of long feeds. */
const nodesPerAppend = [1, 1, 2, 32]

/** The minimal UnixFS data field, which only gives the type as "file". */
const fileData = Uint8Array.of(8, 2)

export class ContentMaker {
  readonly #random: Random
  readonly #noise: Uint8Array
  readonly #recentLeaves: Block[] = []
  readonly #leavesOfDags: (readonly Block[])[] = []
  #dagCount = 0

  constructor(random: Random) {
    this.#random = random
    this.#noise = random.bytes(leafMostBytes)
  }

  /** Creates a DAG. With `isFile`, its root lists the sizes of its leaves, which the peer's operations require. */
  make({ leavesMost = usualLeavesMost, isFile = false } = {}): Dag {
    const isVersion = this.#leavesOfDags.length > 0 && this.#random.unit() < versionShare
    const otherLeaves = isVersion ? pick(this.#random, this.#leavesOfDags).slice(1) : this.#someLeaves(leavesMost)
    // Always include a new leaf, so that no two DAGs are identical.
    const leaves = new Map([this.#newLeaf(), ...otherLeaves].map((leaf) => [leaf.cid.toString(), leaf]))
    const blocks = [...leaves.values()]
    this.#leavesOfDags.push(blocks)

    const parts = blocks.map((block) => partOf(block, block.bytes.byteLength))
    const root = isFile ? fileBlock(unixfsV1, parts) : nodeOf(blocks.map(({ cid }) => cid))
    const all = [...blocks, root]
    const sizeBytes = all.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    return { name: `d${++this.#dagCount}`, root: root.cid, blocks: all, sizeBytes }
  }

  /** The next head of a feed: some new nodes, each linking to the one before, over an earlier DAG. */
  extend(earlier: Dag): Dag {
    const blocks = [...earlier.blocks]
    for (let left = pick(this.#random, nodesPerAppend); left > 0; left--) {
      const node = { before: blocks.at(-1)!.cid, data: this.#random.bytes(leafLeastBytes) }
      blocks.push(Block.of(codecs.dagCbor, encodeCbor(node)))
    }

    const sizeBytes = blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    return { name: `d${++this.#dagCount}`, root: blocks.at(-1)!.cid, blocks, sizeBytes }
  }

  /** A DAG of one small block. */
  small(): Dag {
    const block = Block.of(codecs.raw, this.#random.bytes(leafLeastBytes))
    return { name: `d${++this.#dagCount}`, root: block.cid, blocks: [block], sizeBytes: leafLeastBytes }
  }

  #someLeaves(leavesMost: number): Block[] {
    return Array.from({ length: Math.floor(this.#random.unit() * leavesMost) }, () => this.#leaf())
  }

  #leaf(): Block {
    const isShared = this.#recentLeaves.length > 0 && this.#random.unit() < sharedShare
    return isShared ? pick(this.#random, this.#recentLeaves) : this.#newLeaf()
  }

  #newLeaf(): Block {
    // Log-uniform sizes cover both small and large blocks, which a store keeps in different places.
    const sizeBytes = Math.round(leafLeastBytes * (leafMostBytes / leafLeastBytes) ** this.#random.unit())
    const bytes = this.#noise.slice(0, sizeBytes)
    bytes.set(this.#random.bytes(16))

    const leaf = Block.of(codecs.raw, bytes)
    this.#recentLeaves.push(leaf)
    if (this.#recentLeaves.length > sharedMost) this.#recentLeaves.shift()
    return leaf
  }
}

/** A dag-pb node with these links. Format: https://ipld.io/specs/codecs/dag-pb/spec/ */
function nodeOf(children: CID[]): Block {
  // Field 2 of a node is a link, which has a hash (1) and a name (2). Field 1 of a node is its data.
  const links = children.flatMap((cid) =>
    bytesField(2, ...bytesField(1, cid.bytes), ...bytesField(2, new Uint8Array())),
  )
  return Block.of(codecs.dagPb, Buffer.concat([...links, ...bytesField(1, fileData)]))
}
