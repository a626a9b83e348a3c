// `dag put` and `dag get`: structured values with links. A value is one DAG-CBOR block, pinned with everything that it
// links to. The CLI and the HTTP API exchange DAG-JSON; the library passes JavaScript values.
import type { DagPutOptions, DagStored } from '../../api/dag.ts'
import type { LongOptions } from '../../api/operation.ts'
import { readAtMost } from '../../content/files/pull.ts'
import { resolveValue } from '../../content/files/read/resolve.ts'
import { blockOfValue, jsonOfValue, valueOfJson, valueTooLarge } from '../../content/files/unixfs/values.ts'
import type { Block } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { contentOf } from './content.ts'
import type { Operations } from './in-flight.ts'
import { unpinnedNote, withNote } from './pin-notes.ts'
import {
  copiesAdded,
  type PinningDeps,
  pinContent,
  requireNoPinOptions,
  requireValidPinRequest,
  waitForCopies,
} from './pins.ts'
import type { KeyOptions, Reading } from './reading.ts'
import type { PinReplacements } from './replace/replacements.ts'
import { refuseOnStorage } from './role-guard.ts'
import { requireWithin, withFetchLimit } from './size-limit.ts'
import type { UnpinnedBlocks } from './unpinned-blocks.ts'

interface DagDeps extends Pick<OnlineDeps, 'readable'> {
  operations: Operations
  reading: Reading
  needOnline: () => Online
  pinning: () => PinningDeps
  replacements: PinReplacements
  unpinned: UnpinnedBlocks
}

/** Base64, escapes and indentation make a value larger as JSON. */
const jsonBytesMax = 4 * limits.blockBytesMax

export class Dag {
  readonly #deps: DagDeps

  constructor(deps: DagDeps) {
    this.#deps = deps
  }

  put(json: AsyncIterable<Uint8Array>, options: DagPutOptions = {}): Promise<DagStored> {
    return this.#deps.operations.run(options, async (signal) => {
      const bytes = await readAtMost(json, jsonBytesMax, { signal })
      if (!bytes) throw valueTooLarge()
      return await this.putValue(valueOfJson(bytes), { ...options, signal })
    })
  }

  async *get(ref: string, options: LongOptions = {}): AsyncGenerator<Uint8Array> {
    yield jsonOfValue(await this.getValue(ref, options))
  }

  /** Stores and pins a value. It is encoded synchronously, so the caller may modify it right after the call. */
  putValue(value: unknown, given: DagPutOptions): Promise<DagStored> {
    return this.#deps.operations.run(given, async (signal) => {
      const options = { ...given, signal }
      refuseOnStorage(this.#deps.needOnline())
      const block = blockOfValue(value)
      requireWithin(options, block.bytes.byteLength)

      if (options.pin === false) return await this.#storeUnpinned(block, options)

      // `around` runs the pinning, and then ends the pin that `options.replaces` names, if any.
      return await this.#deps.replacements.around(options, (pinOptions) => this.#replicate(block, pinOptions))
    })
  }

  getValue(ref: string, options: LongOptions): Promise<unknown> {
    return this.#deps.reading.run(ref, 'cat', options, (content, resolved, signal) =>
      resolveValue(content, resolved, { signal }),
    )
  }

  async #storeUnpinned(
    block: Block,
    options: DagPutOptions & KeyOptions & { signal: AbortSignal },
  ): Promise<DagStored> {
    const { reading, unpinned } = this.#deps
    requireNoPinOptions(options)

    // Listing the links throws if one leads into a private folder. Other peers can fetch an unpinned block too.
    const checkedLinksOf = reading.linksFor(options)
    checkedLinksOf(block)

    await unpinned.put(block, options.signal)
    return withNote<DagStored>({ cid: block.cid.toString() }, unpinnedNote(options))
  }

  async #replicate(block: Block, options: DagPutOptions): Promise<DagStored> {
    const pinning = this.#deps.pinning()
    requireValidPinRequest(pinning, options)

    const pinned = await this.#pin(block, withFetchLimit(options))
    const settled = await waitForCopies(pinning, block.cid, options, { ...options, pinned })
    if (options.offload) this.#deps.needOnline().collectSoon()

    return { cid: block.cid.toString(), ...copiesAdded(settled ?? pinned) }
  }

  /** Fetches everything that the block links to, and then stores and pins the block. */
  async #pin(block: Block, options: DagPutOptions & KeyOptions): ReturnType<typeof pinContent> {
    const { readable: store, needOnline, pinning, reading } = this.#deps
    const { signal, onProgress } = options
    const linksOf = reading.linksFor(options)
    const links = linksOf(block)
    const hasLinks = links.length > 0

    using lease = store.lease('dag put')
    // The shortcuts let the fetch skip DAGs that recent fetches have found complete.
    using shortcuts = pinning().store.whole.shortcuts({ isHeld: false })
    if (hasLinks) {
      await using content = contentOf({ store, online: needOnline() }, { root: links[0]!, lease, signal, onProgress })
      await content.fetchAll!(links, { signal, linksOf, shortcuts })
    }

    await using writer = store.writer(lease)
    await writer.put(block, { signal })

    // A single block is committed together with its pin.
    if (!hasLinks)
      return await pinContent(pinning(), block.cid, options, { dagBytes: block.bytes.byteLength, writer, signal })

    await writer.flush({ signal })
    return await pinContent(pinning(), block.cid, options, { signal })
  }
}
