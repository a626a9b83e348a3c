// Copies one pin from Kubo: reads its DAG as a CAR, verifies every block, and pins it once no block is missing. Only the
// blocks that Kubo has sent count, so a link in its DAG cannot make the cluster's own content part of a publication.
import { CID } from 'multiformats/cid'
import { textOf } from '../../../base/bytes.ts'
import { Slots } from '../../../base/slots.ts'
import { importCar } from '../../../content/files/read/car.ts'
import { FingerprintSet, seededHash } from '../../../content/store/mark-sets.ts'
import { Block, impliedBytes } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockWriter, LinksOf } from '../../../core/ports.ts'
import { pinContent } from '../../ground/pins/pins.ts'
import { NodeError } from '../../home/errors.ts'
import type { RpcDeps } from '../deps.ts'
import type { KuboClient } from './client.ts'
import { importLimits } from './limits.ts'
import type { WantedPin } from './plan.ts'

interface CopierDeps extends Pick<RpcDeps, 'store' | 'linksOf' | 'pinning' | 'publishing'> {
  kubo: KuboClient
  /** Called for each block that has been verified. */
  onBlock: (block: Block) => void
}

export class PinCopier {
  readonly #deps: CopierDeps
  readonly #largePins = new Slots(importLimits.largePinsAtOnce)

  constructor(deps: CopierDeps) {
    this.#deps = deps
  }

  /** Throws KUBO_REFUSED if Kubo lacks a block, and the errors of reading a CAR. */
  async copy(pin: WantedPin, { publishes, signal }: { publishes: boolean; signal: AbortSignal }): Promise<void> {
    const { store, pinning, publishing } = this.#deps
    const { cid, label, ...replication } = pin
    const request = { ...replication, defaultLabel: label }
    const root = CID.parse(cid)

    using lease = store.lease('import', { isForPin: true })
    await using writer = store.writer(lease)
    const { blocks, sizeBytes: dagBytes } = await this.#readDag(root, writer, signal)

    // The blocks of a small pin are committed in the same transaction as its root.
    const sharesCommit = !publishes && dagBytes <= limits.smallPinBytesMax
    if (!sharesCommit) await writer.flush({ signal })

    if (publishes) await publishing.publishSupplied(root, request, signal)
    else await pinContent(pinning(), root, request, { dagBytes, blocks, signal, ...(sharesCommit && { writer }) })
  }

  async #readDag(root: CID, writer: BlockWriter, signal: AbortSignal): Promise<{ blocks: number; sizeBytes: number }> {
    const { kubo, linksOf, onBlock } = this.#deps
    const missing = new UnreceivedBlocks(root, linksOf)
    let sizeBytes = 0
    let releaseSlot: (() => void) | undefined

    const put: BlockWriter['put'] = async (block, options) => {
      sizeBytes += block.bytes.byteLength
      if (sizeBytes > importLimits.smallBytes) releaseSlot ??= await this.#largePins.take(1)

      missing.receive(block)
      onBlock(block)
      await writer.put(block, options)
    }

    try {
      const car = kubo.bytes('dag/export', { arg: root.toString(), progress: 'false' }, { signal })
      const imported = await importCar({ writer: { put } }, car, { signal })
      if (missing.first) throw new NodeError('KUBO_REFUSED', `Kubo has not sent its block ${missing.first}`)

      return imported
    } finally {
      releaseSlot?.()
    }
  }
}

/** The blocks that the received ones link to, and that have not been received, in whatever order they arrive. */
class UnreceivedBlocks {
  readonly #linksOf: LinksOf
  readonly #received = new FingerprintSet(seededHash(0))
  readonly #awaited = new Map<string, CID>()

  constructor(root: CID, linksOf: LinksOf) {
    this.#linksOf = linksOf
    this.#await(root)
  }

  get first(): CID | undefined {
    return this.#awaited.values().next().value
  }

  /** Throws CODEC_UNSUPPORTED and DAG_INVALID. */
  receive(block: Block): void {
    const key = block.cid.toV1().bytes
    this.#received.add(key)
    this.#awaited.delete(textOf(key))

    for (const link of this.#linksOf(block)) this.#await(link)
  }

  #await(cid: CID): void {
    const key = cid.toV1().bytes
    if (this.#received.has(key)) return

    // A CID can contain its own block, which a CAR then leaves out.
    const bytes = impliedBytes(cid)
    if (bytes) this.receive(Block.verify(cid, bytes))
    else this.#awaited.set(textOf(key), cid)
  }
}
