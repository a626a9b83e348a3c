// Sends requests about pins to a member, which may be this peer. Every answer carries the member's time and used space,
// which are recorded here.
import type { Abortable } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls } from '../../core/ports.ts'
import type { ClusterTime } from './cluster-time.ts'
import { PinsError } from './errors.ts'
import { type Answer, answers, type Request, requests } from './messages.ts'

export interface PinClientDeps {
  self: PeerId
  calls: () => Calls
  time: ClusterTime
  /** Handles a request that this peer sends to itself. */
  local: (request: Request, from: PeerId) => Promise<Answer>
}

type Kind = Answer['kind']

export class PinClient {
  readonly #deps: PinClientDeps
  readonly #usedBytes = new Lru<PeerId, number>(limits.membersMax)

  constructor(deps: PinClientDeps) {
    this.#deps = deps
  }

  /** Throws what Calls throws, and PIN_INVALID for an answer of another kind. */
  async ask<K extends Kind>(
    peer: PeerId,
    request: Request,
    kind: K,
    options: Abortable & { timeoutMs?: number } = {},
  ): Promise<Answer & { kind: K }> {
    const { self, calls, local, time } = this.#deps

    let answer: Answer
    if (peer === self) {
      answer = await local(request, self)
    } else {
      const bytes = await calls().call(peer, requests.encode(request), options)
      answer = answers.decode(bytes)
      time.noteReading(peer, answer.nowMs)
    }
    this.#usedBytes.set(peer, answer.usedBytes)

    if (answer.kind !== kind) throw new PinsError('PIN_INVALID', `${peer} sent an unexpected type of answer`)
    return answer as Answer & { kind: K }
  }

  /** The used space that a member last reported; undefined if it has not been asked. */
  usedBytes(peer: PeerId): number | undefined {
    return this.#usedBytes.get(peer)
  }
}
