// A supplier that migrates to a better connection during a fetch: outstanding requests are repeated on the new stream,
// and the old one is closed. A fetch that began through a relay thus continues over a direct connection as soon as
// there is one, without the session noticing. If the new stream cannot be opened, the old one stays in use.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel, Network } from '../../core/ports.ts'
import { type Asked, BlocksSupplier } from './blocks-client.ts'
import type { Question, Refusal } from './blocks-protocol.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'

export interface MovingDeps {
  network: Pick<Network, 'onDirect'>
  /** Opens a stream on the best connection to the peer. */
  reopen: (options: Abortable) => Promise<Channel>
}

export class MovingSupplier implements Supplier {
  readonly peer: PeerId
  readonly #deps: MovingDeps
  #events: SupplierEvents
  readonly #stop = new AbortController()
  readonly #stopListening: () => void
  #current: BlocksSupplier
  /** The outstanding requests, in order. */
  #outstanding: Asked[] = []
  #isMoving = false

  constructor(deps: MovingDeps, channel: Channel, events: SupplierEvents) {
    this.peer = channel.peer
    this.#deps = deps
    this.#events = events
    this.#current = this.#supplierOn(channel)
    this.#stopListening = deps.network.onDirect((peer) => {
      if (peer === this.peer) void this.#move()
    })
  }

  /** True while its stream is open and every request has been answered. */
  get isIdle(): boolean {
    return this.#outstanding.length === 0 && !this.#stop.signal.aborted
  }

  /** Sends future events to another listener. The supplier must be idle. */
  handTo(events: SupplierEvents): void {
    this.#events = events
  }

  ask(cids: CID[], question: Question = 'want'): void {
    for (const cid of cids) this.#outstanding.push({ question, cid })
    this.#current.ask(cids, question)
  }

  query(cids: CID[]): void {
    this.ask(cids, 'have')
  }

  refuse(refusal: Refusal): void {
    this.#current.refuse(refusal)
  }

  close(): void {
    this.#stopListening()
    this.#stop.abort(new Error('the supplier is closed'))
    this.#current.close()
  }

  async #move(): Promise<void> {
    if (this.#isMoving) return
    this.#isMoving = true

    try {
      const channel = await this.#deps.reopen({ signal: this.#stop.signal })
      if (this.#stop.signal.aborted) return channel.abort(this.#stop.signal.reason)

      const previous = this.#current
      this.#current = this.#supplierOn(channel)
      previous.close()

      this.#repeatOutstanding()
    } catch {
      // Keep using the current stream.
    } finally {
      this.#isMoving = false
    }
  }

  /** `share` requests are repeated as plain `want` requests, which keeps all requests for blocks in their order. */
  #repeatOutstanding(): void {
    const queries: CID[] = []
    const wants: CID[] = []
    for (const { question, cid } of this.#outstanding.splice(0)) {
      if (question === 'have') queries.push(cid)
      else wants.push(cid)
    }

    this.ask(queries, 'have')
    this.ask(wants, 'want')
  }

  /** Creates the supplier for one stream. Its events are ignored once another stream has replaced it. */
  #supplierOn(channel: Channel): BlocksSupplier {
    const isCurrent = () => supplier === this.#current

    const supplier: BlocksSupplier = new BlocksSupplier(channel, {
      onAnswer: async (cid, bytes, memory) => {
        if (!isCurrent()) return
        this.#outstanding.shift()
        await this.#events.onAnswer(cid, bytes, memory)
      },
      onPresence: (answers) => {
        if (!isCurrent()) return
        this.#outstanding.splice(0, answers.length)
        this.#events.onPresence?.(answers)
      },
      onReferrals: (referrals) => {
        if (!isCurrent()) return
        this.#outstanding.splice(0, referrals.length)
        this.#events.onReferrals?.(referrals)
      },
      lend: (cid, sizeBytes) => this.#events.lend?.(cid, sizeBytes),
      extraWindowBytes: () => this.#events.extraWindowBytes?.() ?? 0,
      onBytes: (bytes) => {
        if (isCurrent()) this.#events.onBytes?.(bytes)
      },
      onGone: (reason) => {
        if (!isCurrent()) return
        this.#stopListening()
        this.#stop.abort(reason)
        this.#events.onGone(reason)
      },
    })
    return supplier
  }
}
