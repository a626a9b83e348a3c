// Records in the catalog which blocks have no links, so that walks need not read file data to learn that. A *leaf mark*
// names the codec under which a block has none: the catalog is keyed by multihash, and the same bytes can have links
// under another codec. A wrong mark would let a garbage collection delete the blocks below, so marks are made only from
// a `Block`, whose bytes are verified.
//
// A dag-pb leaf is marked when it is written. One that lacks its mark gets it with any verified read. A large block of
// another codec is marked by the first collection that decodes it. References to users' files are never marked: they
// hold raw leaves, and only a read shows whether they are still valid.
import type { CID } from 'multiformats/cid'
import { textOf } from '../../base/bytes.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { type Block, codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Catalog } from './catalog.ts'
import type { Entry } from './entry.ts'
import { storeLimits } from './limits.ts'

/** The protobuf tag of a dag-pb node's data field. */
const dataTag = 0x0a
/** Four bytes of a varint cover the length of any block. */
const lengthBytesMax = 4

/**
 * dag-pb if the bytes are a node of only a data field, and otherwise undefined. The block's own codec does not matter,
 * because scrubs and the holders of a group know every block by a raw CID.
 */
export function leafCodecOf({ bytes }: Block): number | undefined {
  if (bytes[0] !== dataTag) return undefined

  let dataBytes = 0
  for (const [index, byte] of bytes.subarray(1, 1 + lengthBytesMax).entries()) {
    dataBytes += (byte & 0x7f) * 128 ** index
    if (byte >= 0x80) continue

    const dataAt = index + 2
    return dataAt + dataBytes === bytes.byteLength ? codecs.dagPb : undefined
  }
  return undefined
}

export class LeafMarks {
  readonly #catalog: Catalog
  readonly #log: Log
  /** Marks that wait for `save`, by the text of their key. If they are lost, the blocks are only read once more. */
  readonly #unsaved = new Map<string, { key: Uint8Array; leafCodec: number }>()

  constructor({ catalog, log }: { catalog: Catalog; log: Log }) {
    this.#catalog = catalog
    this.#log = log
  }

  /** True if the block is known to have no links under the codec of this CID, even if its disk is absent. */
  has({ code, multihash }: CID): boolean {
    const entry = this.#catalog.listed(multihash.bytes)
    if (!entry || entry.kind === 'reference') return false

    const leafCodec = entry.leafCodec ?? this.#unsaved.get(textOf(multihash.bytes))?.leafCodec
    return leafCodec === code
  }

  noteRead(block: Block, entry: Entry): void {
    if (entry.leafCodec !== undefined || entry.kind === 'reference') return

    const leafCodec = leafCodecOf(block)
    if (leafCodec !== undefined) this.#add(block.cid, leafCodec)
  }

  /** Call for a block that was decoded under its own codec, and has no links at all. */
  noteLinkless({ cid, bytes }: Block): void {
    // Small values are mostly metadata, which is cheap to read and gains from being verified by every walk.
    if (bytes.byteLength > limits.inlineBytesMax) this.#add(cid, cid.code)
  }

  #add({ multihash }: CID, leafCodec: number): void {
    // Reading alone must not upgrade a home directory, after which the previous release would refuse it.
    if (!this.#catalog.isFormatCurrent) return

    const key = new Uint8Array(multihash.bytes)
    this.#unsaved.set(textOf(key), { key, leafCodec })
    if (this.#unsaved.size >= storeLimits.collectBatchBlocks) void this.save()
  }

  /** Never rejects, because a failure to save marks must not stop a read, or a collection on a full disk. */
  async save(): Promise<void> {
    const catalog = this.#catalog
    const marks = [...this.#unsaved.values()]
    if (marks.length === 0) return
    this.#unsaved.clear()

    const markEntries = (): void => {
      for (const { key, leafCodec } of marks) {
        const old = catalog.listed(key)
        if (old && old.kind !== 'reference' && old.leafCodec === undefined)
          catalog.set(key, { ...old, leafCodec }, { old })
      }
    }
    await catalog.change(markEntries).catch(logged(this.#log, 'record which blocks have no links'))
  }
}
