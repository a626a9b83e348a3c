// A block writer for `add --offload` that hands content to other members while it is still being read, so that the
// content may be larger than this machine. Each full group is published, and its blocks are deleted here once others
// have proven their copies. Content that fits into one group is written as usual.
// A group is a bounded list of blocks that is replicated as a unit. An index group holds blocks that have links, and a
// data group holds leaves. A lease protects blocks from garbage collection.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { Turns } from '../../base/turns.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import type { Pool } from '../../content/pins/pool.ts'
import { isMoving } from '../../content/pins/verdict.ts'
import { type Block, codecs, impliedBytes } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Lease } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { kindOf } from '../../core/walk.ts'

/** The other members count as stalled once no copy has advanced for this long. */
const stallMs = times.roomWaitMs / 4
const pollMs = times.pinWaitMs / 10

export interface OffloadingDeps {
  store: BlockStore
  builder: ReturnType<Pool['builder']>
  /** Runs a garbage collection. */
  collect: () => Promise<unknown>
  clock: Clock
}

export class OffloadingWriter implements BlockWriter {
  readonly #deps: OffloadingDeps
  readonly #turns = new Turns()
  #lease: Lease
  #writer: BlockWriter
  /** The inner DAG nodes of the unfinished index group. Each new lease must protect them until it is published. */
  #indexNodes: CID[] = []
  /** Set once the other members have stopped taking copies. The rest of the content then stays on this machine. */
  #isStalled = false

  constructor(deps: OffloadingDeps) {
    this.#deps = deps
    this.#lease = deps.store.lease('offload')
    this.#writer = deps.store.writer(this.#lease)
  }

  get lease(): Lease {
    return this.#lease
  }

  /** True once a group has been published. */
  get isStreaming(): boolean {
    return this.#deps.builder.set.groups > 0
  }

  put(block: Block, options: Abortable = {}): Promise<void> {
    const { builder } = this.#deps
    const { cid, bytes } = block

    return this.#turns.run(async () => {
      if (impliedBytes(cid) || builder.has(cid)) return

      const links = cid.code === codecs.raw ? [] : linksOf(block)
      const kind = kindOf(cid, links)
      if (!builder.fits(kind, bytes.byteLength)) await this.#handOver(kind, options)

      await this.#writer.put(block, options)
      builder.add(cid, kind, bytes.byteLength)
      if (kind === 'index') this.#indexNodes.push(cid)
    })
  }

  putReference(block: Block, _reference: unknown, options: Abortable = {}): Promise<void> {
    return this.put(block, options)
  }

  touch(): boolean {
    return false
  }

  flush(options: Abortable = {}): Promise<void> {
    return this.#turns.run(() => this.#writer.flush(options))
  }

  /** Publishes the last groups, unless all the content fitted into one. */
  async finish(): Promise<void> {
    if (!this.isStreaming) return
    await this.#deps.builder.seal('data')
    await this.#deps.builder.seal('index')
  }

  /** Ends the lease, so the content must be pinned by then. */
  async close(): Promise<void> {
    await this.#writer[Symbol.asyncDispose]()
    this.#lease[Symbol.dispose]()
  }

  /** Does nothing, because the lease must last until the content is pinned. `close` ends it. */
  async [Symbol.asyncDispose](): Promise<void> {}

  /** Publishes a full group. After a data group, it also waits for copies and frees the space of the proven ones. */
  async #handOver(kind: 'data' | 'index', options: Abortable): Promise<void> {
    const { store, builder, collect } = this.#deps

    await this.#writer.flush(options)
    await builder.seal(kind)

    if (kind === 'index') {
      this.#indexNodes = []
      return
    }
    if (this.#isStalled) return

    // Replace the lease, so that only the nodes of the unfinished index group stay protected.
    const oldLease = this.#lease
    const oldWriter = this.#writer
    this.#lease = store.lease('offload')
    this.#writer = store.writer(this.#lease)
    for (const cid of this.#indexNodes) this.#writer.touch(cid)
    await this.#writer.flush(options)

    await oldWriter[Symbol.asyncDispose]()
    oldLease[Symbol.dispose]()

    await this.#waitForOthers(options)
    await collect()
  }

  /** Waits until at most one group is unproven, so that one can be transferred while the next is read. */
  async #waitForOthers({ signal }: Abortable): Promise<void> {
    const { builder, clock } = this.#deps
    let lastMovingMs = clock.monotonicMs()

    while (!this.#isStalled) {
      const unproven = await builder.unproven()
      if (unproven.length <= 1) return

      if (unproven.some(isMoving)) lastMovingMs = clock.monotonicMs()
      this.#isStalled = clock.monotonicMs() - lastMovingMs >= stallMs

      await sleep(clock, pollMs, signal)
    }
  }
}
