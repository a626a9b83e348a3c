// Adapts the store to the blockstore interface of IPFS libraries. `put` verifies a block and stores it durably, without
// a pin, as a *loose* block (src/content/store/loose-blocks.ts). `get` fetches a missing block as `cat` would.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { abandoned } from '../../base/failures.ts'
import { readAtMost } from '../../content/files/pull.ts'
import { StoreError } from '../../content/store/errors.ts'
import { Block, CoreError, isPrivateBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { formatSize } from '../../core/units.ts'
import { refuseOnStorage } from '../../peer/ground/role-guard.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { RpcDeps } from '../../peer/kubo/deps.ts'
import type { UnpinnedBlocks } from '../../peer/operations/unpinned-blocks.ts'
import { cidFrom } from './arguments.ts'
import { blockFrom } from './bytes.ts'

interface BlocksDeps
  extends Pick<RpcDeps, 'store' | 'readable' | 'environment' | 'operations' | 'needOnline' | 'peer'> {
  unpinned: UnpinnedBlocks
}

interface Options {
  signal: AbortSignal
  offline?: boolean | undefined
}

/** The concurrency of `putMany` and `deleteMany`. Concurrent writes are committed together. */
const writesAtOnce = 64

/** IPFS libraries recognize a missing block by this name. */
class NotFoundError extends StoreError {}

export class Blocks {
  readonly #deps: BlocksDeps

  constructor(deps: BlocksDeps) {
    this.#deps = deps
  }

  has(cid: CID, options: Options): Promise<boolean> {
    return this.#run(cid, options, async (signal) => {
      await this.#deps.needOnline().components.exchange.lastSupplier.cached(cid, { signal })
      await this.#deps.unpinned.finishDeleting(cid, signal)
      return !(await this.#deps.store.isWithdrawn(cid)) && this.#deps.readable.has(cid)
    })
  }

  put(cid: CID, content: AsyncIterable<Uint8Array>, options: Options): Promise<CID> {
    return this.#run(cid, options, async (signal) => {
      const bytes = await readAtMost(content, limits.blockBytesMax, { signal })
      if (!bytes) throw new CoreError('BLOCK_TOO_LARGE', `a block can have at most ${formatSize(limits.blockBytesMax)}`)

      await this.#deps.unpinned.put([Block.verify(cid, bytes)], signal)
      return cid
    })
  }

  async *get(cid: CID, options: Options): AsyncGenerator<Uint8Array> {
    const isHere = await this.has(cid, options)
    const offline = options.offline || (!isHere && this.#isAlone())

    // A deleted block stays on disk while another operation still uses it, so a read would find it.
    if (!isHere && offline && this.#deps.store.loose.isDeleted(cid.multihash.bytes))
      throw new NotFoundError('NOT_FOUND', `${cid} has been deleted`)

    try {
      yield await this.#deps.peer.reading.run(
        cid.toString(),
        'cat',
        { signal: options.signal, offline },
        async (content, _resolved, signal) => (await content.get(cid, { signal })).lasting().bytes,
      )
    } catch (cause) {
      if (codeOf(cause) !== 'NOT_FOUND' && codeOf(cause) !== 'NO_PROVIDERS') throw cause
      throw new NotFoundError('NOT_FOUND', sentenceOf(cause), { cause, retryable: !offline })
    }
  }

  delete(cid: CID, options: Options): Promise<void> {
    return this.#run(cid, options, async (signal) => {
      const { store, environment, needOnline } = this.#deps
      await needOnline().components.exchange.lastSupplier.cached(cid, { signal })
      if (!store.has(cid) && !store.loose.keeps(cid.multihash.bytes)) return

      await environment.withReserve(() => store.loose.delete(cid))
      needOnline().finishDeletionsSoon()
    })
  }

  putMany(pairs: AsyncIterable<unknown>, options: Options): AsyncGenerator<CID> {
    return inOrder(pairs, (pair) => {
      const { cid, bytes } = Object(pair) as { cid: unknown; bytes: unknown }
      return this.put(cidFrom(cid, 'each cid'), blockFrom(bytes, 'bytes', options.signal), options)
    })
  }

  deleteMany(cids: AsyncIterable<unknown>, options: Options): AsyncGenerator<CID> {
    return inOrder(cids, (given) => {
      const cid = cidFrom(given, 'each of cids')
      return this.delete(cid, options).then(() => cid)
    })
  }

  /** Yields only the CIDs. peer.ts adds the bytes, because reading each block is a separate library call. */
  async *getMany(cids: AsyncIterable<unknown>): AsyncGenerator<CID> {
    refuseOnStorage(this.#deps.needOnline())
    for await (const cid of cids) yield cidFrom(cid, 'each of cids')
  }

  async *getAll(): AsyncGenerator<CID> {
    refuseOnStorage(this.#deps.needOnline())
    const { store } = this.#deps

    for (const bytes of store.loose.list()) {
      const cid = CID.decode(new Uint8Array(bytes))
      // The block may have been lost, or deleted since this batch of the list was read.
      if (store.has(cid) && store.loose.keeps(cid.multihash.bytes)) yield cid
    }
  }

  #run<T>(cid: CID, options: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#deps.operations.run(options, (signal) => {
      refuseOnStorage(this.#deps.needOnline())
      if (isPrivateBlock(cid))
        throw new NodeError('REQUEST_INVALID', `the hash of ${cid} is reserved for private folders`)

      return work(signal)
    })
  }

  /** True if no other peer is connected or expected to connect, so that a search would only wait for its deadline. */
  #isAlone(): boolean {
    const { host, components } = this.#deps.needOnline()
    const { bootstrap, hubs, network, mdns } = this.#deps.peer.settings

    const knowsOthers = bootstrap.length > 0 || hubs.length > 0 || components.members.members().length > 1
    const mayDiscoverOthers = network === 'open' && mdns
    return !knowsOthers && !mayDiscoverOthers && host.network.connected().length === 0
  }
}

/** Runs `work` concurrently on items as they arrive, and yields the results in input order. */
async function* inOrder<T>(items: AsyncIterable<unknown>, work: (item: unknown) => Promise<T>): AsyncGenerator<T> {
  const running: Promise<T>[] = []
  const iterator = items[Symbol.asyncIterator]()
  let next = iterator.next()

  try {
    for (;;) {
      const event = await firstEvent(running, next)
      if (event === 'oldestFinished') {
        yield await running.shift()!
        continue
      }
      if (event.done) break

      const result = work(event.value)
      running.push(result)
      next = iterator.next()
      // Prevent unhandled rejections. A failure is thrown later, when its promise is awaited.
      void Promise.allSettled([result, next])
    }

    for (const result of running) yield await result
  } finally {
    iterator.return?.().catch(abandoned)
    await Promise.allSettled(running)
  }
}

/**
 * Waits for the oldest running work, or for the next item if there is room for more work. Waiting only for the item
 * could hang, because the source may not produce another until the caller has received the oldest result.
 */
function firstEvent(
  running: readonly Promise<unknown>[],
  nextItem: Promise<IteratorResult<unknown>>,
): Promise<IteratorResult<unknown> | 'oldestFinished'> {
  const events: ReturnType<typeof firstEvent>[] = []
  if (running[0]) events.push(running[0].then(() => 'oldestFinished' as const))
  if (running.length < writesAtOnce) events.push(nextItem)

  return Promise.race(events)
}
