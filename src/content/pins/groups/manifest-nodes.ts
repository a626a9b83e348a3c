// Encodes and decodes the nodes of a group's manifest (manifest.ts). The root links to shelves, a shelf to pages, and a
// page to the group's blocks. A manifest is either plain or sealed (encrypted) throughout.
import type { CID } from 'multiformats/cid'
import { chunksOf } from '../../../base/parallel.ts'
import { Block, codecs, isSealed, sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { labelBytes, sealedCid } from '../../../core/sealed.ts'
import {
  bytes,
  cid,
  count,
  exactBytes,
  flat,
  list,
  map,
  message,
  type Shape,
  type TypeOf,
} from '../../../core/shapes.ts'
import { PinsError } from '../errors.ts'
import type { Entry } from '../ports.ts'
import { groupLimits } from './limits.ts'

const { fanOut, blocksMax } = groupLimits
const format = 1
const blocksPerShelf = fanOut * fanOut

const refuse = (what: string): PinsError =>
  new PinsError('PIN_INVALID', `a group's manifest is invalid: it has ${what}`)
const bounds = { bytesMax: limits.blockBytesMax, refuse }

/** The shape of a link that must have this codec. */
const linkOf = (codec: number): Shape<CID> => ({
  pack: (value) => value,
  read(value, refuse) {
    const link = cid('link').read(value, refuse)
    if (link.code !== codec) throw refuse('a link with the wrong codec')
    return link
  },
})

const shelfLinks = list('list of shelves', linkOf(codecs.dagCbor), blocksMax / blocksPerShelf)
const rootShape = map('root', {
  format: count('format', format),
  live: shelfLinks,
  retired: shelfLinks,
  missing: shelfLinks,
  /** Opaque: identifies the state of the folder for which blocks were last appended. */
  basis: bytes('basis', groupLimits.basisBytesMax),
})
export type Root = TypeOf<typeof rootShape>
export const emptyRoot: Root = { format, live: [], retired: [], missing: [], basis: new Uint8Array() }

const entryFields = { cid: linkOf(codecs.raw), sizeBytes: count('size', limits.blockBytesMax) }

const rootCodec = message(rootShape, bounds)
const shelfCodec = message(list('list of pages', linkOf(codecs.dagCbor), fanOut), bounds)
const plainPageCodec = message(flat('page', entryFields, fanOut), bounds)
const sealedPageCodec = message(
  flat('page', { ...entryFields, label: exactBytes('label', labelBytes) }, fanOut),
  bounds,
)

export function rootIn(node: Block): Root {
  const root = rootCodec.decode(node.bytes)
  requireSameSealing(node, [...root.live, ...root.retired, ...root.missing], (link) => link)
  return root
}

export function shelfIn(node: Block): readonly CID[] {
  return requireSameSealing(node, shelfCodec.decode(node.bytes), (link) => link)
}

export function pageIn(node: Block): readonly Entry[] {
  const codec = isSealed(node.cid) ? sealedPageCodec : plainPageCodec
  return requireSameSealing<Entry>(node, codec.decode(node.bytes), ({ cid }) => cid)
}

/** Returns `items`. Throws unless a sealed (encrypted) node links only to sealed blocks, and a plain one to none. */
function requireSameSealing<T>(node: Block, items: readonly T[], cidOf: (item: T) => CID): readonly T[] {
  if (items.some((item) => isSealed(cidOf(item)) !== isSealed(node.cid))) throw refuse('a link of the wrong kind')
  return items
}

export function isPlainRootOrPage(encoded: Uint8Array): boolean {
  return [rootCodec, plainPageCodec].some((codec) => {
    try {
      codec.decode(encoded)
      return true
    } catch {
      return false
    }
  })
}

/** Encodes new nodes, and collects their blocks. */
export class NodeWriter {
  readonly blocks: Block[] = []
  readonly #isSealed: boolean

  constructor(options: { isSealed: boolean }) {
    this.#isSealed = options.isSealed
  }

  addRoot(root: Root): CID {
    return this.#add(rootCodec.encode(root))
  }

  /** Puts the entries on new pages, and those on new shelves, after the existing `firstPages`. Returns the shelves. */
  addShelves(entries: readonly Entry[], firstPages: readonly CID[] = []): CID[] {
    const newPages = Array.from(chunksOf(entries, fanOut), (page) => this.#addPage(page))
    const pages = [...firstPages, ...newPages]
    return Array.from(chunksOf(pages, fanOut), (shelf) => this.#add(shelfCodec.encode(shelf)))
  }

  #addPage(page: Entry[]): CID {
    const encoded = this.#isSealed ? sealedPageCodec.encode(page as Required<Entry>[]) : plainPageCodec.encode(page)
    return this.#add(encoded)
  }

  #add(encoded: Uint8Array): CID {
    const block = this.#isSealed
      ? Block.known(sealedCid(sha256(encoded), codecs.dagCbor), encoded)
      : Block.of(codecs.dagCbor, encoded)
    this.blocks.push(block)
    return block.cid
  }
}
