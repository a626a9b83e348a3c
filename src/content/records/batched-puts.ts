// Sends records to their owners in batches. Records that become ready in the same turn of the event loop, as after a
// group commit, are sent to a peer in as few messages as the size limits allow, so batching adds no delay. Each caller
// gets the answer for its own record. Consecutive batches with the same records share one request, which is encoded
// once.
import { codeOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Answer, Carried } from './messages.ts'
import type { RecordsClient } from './peers.ts'
import { expect, inMessages, type Put } from './sync.ts'

interface Waiting {
  readonly record: Carried
  readonly answered: PromiseWithResolvers<Answer>
}

export class BatchedPuts {
  readonly #peers: RecordsClient
  #waiting = new Map<PeerId, Waiting[]>()

  constructor(peers: RecordsClient) {
    this.#peers = peers
  }

  /** Asks an owner to store a record. The answer has type `kept`. Throws like `RecordsClient.ask`. */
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
    for (const [peer, waiting] of all) {
      for (const batch of inMessages(waiting, ({ record }) => record)) {
        const request = putOf(batch, last)
        void this.#send(peer, batch, request)
        last = request
      }
    }
  }

  async #send(peer: PeerId, batch: readonly Waiting[], request: Put): Promise<void> {
    try {
      const { news, isOwner } = expect(await this.#peers.ask(peer, request), 'kept')
      for (const [index, { answered }] of batch.entries())
        answered.resolve({ type: 'kept', news: [news[index] ?? null], isOwner })
    } catch (error) {
      // Retry one by one, so that an invalid record does not fail the others.
      if (codeOf(error) === 'RECORD_INVALID' && batch.length > 1) {
        for (const item of batch) void this.#send(peer, [item], putOf([item], undefined))
      } else {
        for (const { answered } of batch) answered.reject(error)
      }
    }
  }
}

/** Builds the request for a batch. Reuses `last` if it has the same records, which saves encoding them again. */
function putOf(batch: readonly Waiting[], last: Put | undefined): Put {
  const isSame = last?.records.length === batch.length && batch.every(({ record }, at) => record === last.records[at])
  if (isSame) return last

  return { type: 'put', records: batch.map(({ record }) => record), missing: [], tells: true, known: false }
}
