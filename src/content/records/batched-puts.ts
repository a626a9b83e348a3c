// Records on their way to owners. Those that become ready in the same turn, as a group commit makes them, go to a peer in one
// message and are answered together; each caller gets the answer to its own. Nothing waits for anything else to happen. Owners
// that get the same get the same message, which is encoded once.
import { codeOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Answer, Carried, Request } from './messages.ts'
import type { Peers } from './peers.ts'
import { expect, inMessages } from './sync.ts'

interface Waiting {
  readonly record: Carried
  readonly answered: PromiseWithResolvers<Answer>
}

export class BatchedPuts {
  readonly #peers: Peers
  #waiting = new Map<PeerId, Waiting[]>()

  constructor(peers: Peers) {
    this.#peers = peers
  }

  /** Has an owner keep a record; the answer is of kind `kept`. Throws like `Peers.ask`. */
  put(peer: PeerId, record: Carried): Promise<Answer> {
    const answered = Promise.withResolvers<Answer>()
    if (this.#waiting.size === 0) void Promise.resolve().then(() => this.#flush())
    const waiting = this.#waiting.get(peer)
    if (waiting) waiting.push({ record, answered })
    else this.#waiting.set(peer, [{ record, answered }])
    return answered.promise
  }

  #flush(): void {
    const all = this.#waiting
    this.#waiting = new Map()
    let last: Put | undefined
    for (const [peer, waiting] of all)
      for (const batch of inMessages(waiting, ({ record }) => record)) {
        const request = putOf(batch, last)
        void this.#send(peer, batch, request)
        last = request
      }
  }

  async #send(peer: PeerId, batch: readonly Waiting[], request: Put): Promise<void> {
    try {
      const { news, isOwner } = expect(await this.#peers.ask(peer, request), 'kept')
      for (const [index, { answered }] of batch.entries())
        answered.resolve({ type: 'kept', news: [news[index] ?? null], isOwner })
    } catch (error) {
      // One bad record must not take the others with it.
      if (codeOf(error) === 'RECORD_INVALID' && batch.length > 1)
        for (const item of batch) void this.#send(peer, [item], putOf([item], undefined))
      else for (const { answered } of batch) answered.reject(error)
    }
  }
}

type Put = Request & { type: 'put' }

/** The request for a batch: the last one, if that was for the same records. */
function putOf(batch: readonly Waiting[], last: Put | undefined): Put {
  if (last?.records.length === batch.length && batch.every(({ record }, at) => record === last.records[at])) return last
  return { type: 'put', records: batch.map(({ record }) => record), missing: [], tells: true, known: false }
}
