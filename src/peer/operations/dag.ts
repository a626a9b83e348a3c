// `dag put` and `dag get`: structured values with links. A value is one DAG-CBOR block, pinned with everything that it
// links to. The CLI and the HTTP API exchange DAG-JSON; the library passes JavaScript values.
import type { CID } from 'multiformats/cid'
import type { DagPutOptions, DagStored, DagStoredAll } from '../../api/dag.ts'
import type { LongOptions } from '../../api/operation.ts'
import { Breaks } from '../../base/breaks.ts'
import { readAtMost } from '../../content/files/pull.ts'
import { resolveValue } from '../../content/files/read/resolve.ts'
import { batchTooLarge, ValueBatch } from '../../content/files/unixfs/value-batch.ts'
import { blockOfValue, jsonOfValue, textOfJson, valueOfJson, valueTooLarge } from '../../content/files/unixfs/values.ts'
import type { Block } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Operations } from '../ground/in-flight.ts'
import { unpinnedNote, withNote } from '../ground/pins/pin-notes.ts'
import { requireNoPinOptions, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import type { PinningDeps } from '../ground/pins/pinning-deps.ts'
import { type NamedPins, requireValidNaming } from '../ground/pins/replace/named-pins.ts'
import type { PinReplacements } from '../ground/pins/replace/replacements.ts'
import { contentOf } from '../ground/reading/content.ts'
import type { KeyOptions, Reading } from '../ground/reading/reading.ts'
import { requireWithin, withFetchLimit } from '../ground/reading/size-limit.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { NodeError } from '../home/errors.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import type { UnpinnedBlocks } from './unpinned-blocks.ts'

interface DagDeps extends Pick<OnlineDeps, 'readable'> {
  operations: Operations
  reading: Reading
  needOnline: () => Online
  pinning: () => PinningDeps
  replacements: PinReplacements
  namedPins: NamedPins
  unpinned: UnpinnedBlocks
}

type StoreOptions = DagPutOptions & KeyOptions & { signal: AbortSignal }

/** The blocks that a put stores, with the CID of their root and their total size. */
interface NewDag {
  cid: CID
  blocks: Block[]
  sizeBytes: number
}

/** Base64, escapes and indentation make a value larger as JSON. */
const jsonBytesMax = 4 * limits.blockBytesMax

function valueOfLine(line: string): unknown {
  if (line.length > jsonBytesMax || Buffer.byteLength(line) > jsonBytesMax) throw valueTooLarge()
  return valueOfJson(line)
}

/** An empty batch is what a failed export leaves, so it must not take the place of earlier values. */
function requireNothingReplaced({ name, replaces }: DagPutOptions): void {
  const replaced = name ?? replaces
  if (replaced !== undefined)
    throw new NodeError('REQUEST_INVALID', `the input is empty, so nothing was stored, and ${replaced} is unchanged`)
}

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

  putAll(lines: AsyncIterable<Uint8Array>, options: DagPutOptions = {}): Promise<DagStoredAll> {
    return this.#deps.operations.run(options, async (signal) => {
      const bytes = await readAtMost(lines, limits.batchBytesMax, { signal })
      if (!bytes) throw batchTooLarge()

      const batch = new ValueBatch()
      const breaks = new Breaks(this.#deps.pinning().clock)
      let number = 0
      for (const [line] of textOfJson(bytes).matchAll(/[^\n]*\n?/g)) {
        number++
        if (line.trim() !== '') batch.add(`line ${number}`, () => valueOfLine(line))
        await breaks.due({ signal })
      }
      return await this.#storeBatch(batch, { ...options, signal })
    })
  }

  async *get(ref: string, options: LongOptions = {}): AsyncGenerator<Uint8Array> {
    yield jsonOfValue(await this.getValue(ref, options))
  }

  /** Stores and pins a value. It is encoded synchronously, so the caller may modify it right after the call. */
  putValue(value: unknown, given: DagPutOptions): Promise<DagStored> {
    return this.#deps.operations.run(given, async (signal) => {
      return await this.#store(blockOfValue(value), [], { ...given, signal })
    })
  }

  /** Stores values, and pins them under one root. Each is encoded as it is read, and an array is read synchronously. */
  putValues(values: unknown[] | AsyncIterable<unknown>, given: DagPutOptions): Promise<DagStoredAll> {
    return this.#deps.operations.run(given, async (signal) => {
      const batch = new ValueBatch()
      const add = (value: unknown): void => batch.add(`values[${batch.blocks.length}]`, () => value)

      if (Array.isArray(values)) for (const value of values) add(value)
      else for await (const value of values) add(value)

      return await this.#storeBatch(batch, { ...given, signal })
    })
  }

  getValue(ref: string, options: LongOptions): Promise<unknown> {
    return this.#deps.reading.run(ref, 'cat', options, (content, resolved, signal) =>
      resolveValue(content, resolved, { signal }),
    )
  }

  async #storeBatch(batch: ValueBatch, options: StoreOptions): Promise<DagStoredAll> {
    if (batch.blocks.length === 0) requireNothingReplaced(options)

    const nodes = batch.nodes()
    const root = nodes.pop()!
    const distinct = new Map([...batch.blocks, ...nodes].map((block) => [block.cid.toString(), block]))

    const stored = await this.#store(root, [...distinct.values()], options)
    return { ...stored, cids: batch.blocks.map(({ cid }) => cid.toString()) }
  }

  /** Ends every put. `below` are the other new blocks of the root's DAG, each once. */
  async #store(root: Block, below: Block[], options: StoreOptions): Promise<DagStored> {
    refuseOnStorage(this.#deps.needOnline())
    requireValidNaming(options)
    const blocks = [...below, root]
    const sizeBytes = blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
    requireWithin(options, sizeBytes)

    for (const { cid } of blocks) await options.deployment?.sent(cid)

    const dag = { cid: root.cid, blocks, sizeBytes }
    if (options.pin === false) return await this.#storeUnpinned(dag, options)

    // `around` runs the pinning, and then ends the pin that `options.replaces` names, if any.
    return await this.#deps.replacements.around(options, (pinOptions) => this.#replicate(dag, pinOptions))
  }

  async #storeUnpinned({ cid, blocks }: NewDag, options: StoreOptions): Promise<DagStored> {
    const { reading, unpinned } = this.#deps
    requireNoPinOptions(options)

    // Listing the links throws if one leads into a private folder. Other peers can fetch an unpinned block too.
    const checkedLinksOf = reading.linksFor(options)
    for (const block of blocks) checkedLinksOf(block)

    await unpinned.put(blocks, options.signal)
    return withNote<DagStored>({ cid: cid.toString() }, unpinnedNote(options))
  }

  async #replicate(dag: NewDag, options: DagPutOptions): Promise<DagStored> {
    requireValidPinRequest(this.#deps.pinning(), options)

    const stored = await this.#pin(dag, options)
    if (options.offload) this.#deps.needOnline().collectSoon()

    return stored
  }

  /** Fetches everything else that the blocks link to, and then stores the blocks and pins their root. */
  async #pin({ cid, blocks, sizeBytes }: NewDag, options: DagPutOptions & KeyOptions): Promise<DagStored> {
    const { readable: store, needOnline, pinning, reading, namedPins } = this.#deps
    const { signal, onProgress } = withFetchLimit(options)
    const linksOf = reading.linksFor(options)
    const given = new Set(blocks.map((block) => block.cid.toString()))
    const links = blocks.flatMap((block) => linksOf(block)).filter((link) => !given.has(link.toString()))
    const hasLinks = links.length > 0

    using lease = store.lease('dag put', { isForPin: true })
    // The shortcuts let the fetch skip DAGs that recent fetches have found complete.
    using shortcuts = pinning().store.whole.shortcuts({ isHeld: false })
    if (hasLinks) {
      await using content = contentOf({ store, online: needOnline() }, { root: links[0]!, lease, signal, onProgress })
      await content.fetchAll!(links, { signal, linksOf, shortcuts })
    }

    await using writer = store.writer(lease)
    for (const block of blocks) await writer.put(block, { signal })

    // A single block is committed together with its pin.
    if (!hasLinks && blocks.length === 1) return await namedPins.pin(cid, options, { dagBytes: sizeBytes, writer })

    await writer.flush({ signal })
    return await namedPins.pin(cid, options)
  }
}
