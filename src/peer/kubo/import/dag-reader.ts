// Reads DAGs from Kubo block by block, verifies each block, and stores it. Only the blocks that Kubo has sent count, so
// a link in its DAG cannot make the cluster's own content part of a publication. Kubo's `dag/export` would need fewer
// requests, but the memory that Kubo takes for it grows with the square of a DAG's depth.
import type { CID } from 'multiformats/cid'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Slots } from '../../../base/slots.ts'
import { FingerprintSet, seededHash } from '../../../content/store/mark-sets.ts'
import { Block, CoreError, digestOf, impliedBytes, inlineBytes, isPrivateBlock } from '../../../core/block.ts'
import type { BlockWriter, LinksOf } from '../../../core/ports.ts'
import { claimedDagBytes } from '../../../network/exchange/claimed-sizes.ts'
import { NodeError } from '../../home/errors.ts'
import { isRefusal, type KuboClient } from './client.ts'
import { importLimits } from './limits.ts'

export interface DagReaderDeps {
  kubo: KuboClient
  linksOf: LinksOf
  /** A reader takes a slot once it has read more than a small pin. */
  largePins: Slots
  /** Called for each block that has been verified. */
  onBlock: (block: Block) => void
}

export interface Fault {
  /** `incomplete`: Kubo cannot give a block. `unsupported`: Kubo's copy may be sound, but potluck cannot keep it. */
  kind: 'incomplete' | 'unsupported'
  why: string
}

const incompleteCodes = ['KUBO_REFUSED', 'MISMATCH']
const unsupportedCodes = [
  'HASH_UNSUPPORTED',
  'CODEC_UNSUPPORTED',
  'BLOCK_TOO_LARGE',
  'DAG_TOO_LARGE',
  'REQUEST_INVALID',
]

/** Undefined for an error that does not concern just one DAG, such as a full disk. */
export function faultOf(error: unknown): Fault | undefined {
  const code = codeOf(error) ?? ''
  if (incompleteCodes.includes(code)) return { kind: 'incomplete', why: sentenceOf(error) }
  if (unsupportedCodes.includes(code)) return { kind: 'unsupported', why: sentenceOf(error) }
  if (code !== 'DAG_INVALID') return undefined

  // The block has its hash, and Kubo's decoders accept more than ours.
  return {
    kind: 'unsupported',
    why: `potluck cannot decode one of its blocks: ${sentenceOf((error as Error).cause ?? error)}`,
  }
}

/** The reader of one pin. */
export class DagReader implements Disposable {
  blocks = 0
  sizeBytes = 0
  readonly #deps: DagReaderDeps
  readonly #writer: BlockWriter
  readonly #signal: AbortSignal
  #slot: Promise<() => void> | undefined

  constructor(deps: DagReaderDeps, writer: BlockWriter, signal: AbortSignal) {
    this.#deps = deps
    this.#writer = writer
    this.#signal = signal
  }

  /** Throws what `faultOf` explains, and KUBO_UNREACHED. */
  async readDag(root: CID): Promise<void> {
    const seen = new FingerprintSet(seededHash(0))
    const pending = [root]

    while (pending.length > 0) {
      const batch = pending.splice(this.#slot ? -importLimits.blocksAtOnce : -1)

      // All reads end before one's failure is thrown, so that none outlives the writer.
      for (const read of await Promise.allSettled(batch.map((cid) => this.get(cid)))) {
        if (read.status === 'rejected') throw read.reason

        for (const link of this.#deps.linksOf(read.value)) {
          const key = link.toV1().bytes
          if (!seen.has(key)) pending.push(link)
          seen.add(key)
        }
      }
    }
  }

  /** Reads and stores one block. */
  async get(cid: CID): Promise<Block> {
    requireVerifiable(cid)
    const implied = impliedBytes(cid)
    if (implied) return Block.verify(cid, implied)

    const bytes = await this.#deps.kubo.block(cid, { signal: this.#signal }).catch((error: unknown) => {
      if (!isRefusal(error)) throw error
      throw new NodeError('KUBO_REFUSED', `its block ${cid} is unavailable: ${sentenceOf(error)}`)
    })
    const block = Block.verify(cid, bytes)
    this.#deps.onBlock(block)

    // The first block is the pin's root.
    const dagBytes = this.blocks === 0 ? claimedDagBytes(block) : undefined
    if (dagBytes) this.#writer.expect?.(() => dagBytes - this.sizeBytes)

    await this.put(block)
    return block
  }

  async put(block: Block): Promise<void> {
    this.blocks++
    this.sizeBytes += block.bytes.byteLength
    if (this.sizeBytes > importLimits.smallBytes) this.#slot ??= this.#deps.largePins.take(1)

    await this.#slot
    await this.#writer.put(block, { signal: this.#signal })
  }

  [Symbol.dispose](): void {
    void this.#slot?.then((release) => release())
  }
}

/** Throws HASH_UNSUPPORTED, so that a sound block with a shortened digest is not taken for a damaged one. */
function requireVerifiable(cid: CID): void {
  if (inlineBytes(cid)) return

  const { code, size } = cid.multihash
  const fullBytes = isPrivateBlock(cid) ? undefined : digestOf(code, new Uint8Array())?.byteLength
  if (fullBytes === size) return

  const what =
    fullBytes === undefined
      ? `the hash function 0x${code.toString(16)}`
      : `a digest of ${size} bytes instead of ${fullBytes}`
  throw new CoreError('HASH_UNSUPPORTED', `its block ${cid} has ${what}, which potluck does not support`)
}
