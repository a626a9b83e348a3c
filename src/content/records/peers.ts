// Sends requests to other members. A request is encoded once for all its recipients. If a member has a different ring,
// the two exchange claims first. If that changes this peer's ring, or the rings still differ, RING_CHANGED is thrown
// and the caller must plan again. If the member has a later layout, this peer adopts it. A member that is behind is
// sent this peer's layout only for a request that names a stamp.
//
// The *ring* assigns keys to members, and a *claim* is a member's signed description of itself. The *layout* is the
// agreed list of voters for strict operations; a later one has a higher *stamp*.

import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Membership } from '../../core/ports.ts'
import { RecordsError, type RecordsErrorCode } from './errors.ts'
import { type Answer, answers, isLayoutRequest, type Request, requests } from './messages.ts'
import type { Rings } from './rings.ts'
import { stampOf } from './strict/layout.ts'
import { type LayoutStore, layoutChanged } from './strict/layout-store.ts'

export interface PeersDeps {
  membership: Membership
  rings: Rings
  layouts: LayoutStore
  calls: Calls
  /** Answers a request of this peer to itself. */
  local: (request: Request) => Promise<Answer>
}

type AskOptions = Abortable & { timeoutMs?: number }

/** A layout stamp that sorts above all real ones, so that the receiver does not answer with its own layout. */
const anyLayout = '~'

export class RecordsClient {
  readonly #deps: PeersDeps
  readonly #encoded = new WeakMap<Request, { epoch: string; stamp: string; bytes: Uint8Array }>()

  constructor(deps: PeersDeps) {
    this.#deps = deps
  }

  /** Throws RING_CHANGED, the member's refusal, or a transport error. */
  async ask(peer: PeerId, request: Request, options: AskOptions = {}): Promise<Answer> {
    const { membership, layouts, local } = this.#deps
    if (peer === membership.self) return await local(request)

    const answer = await this.#call(peer, request, layouts.stamp, options)
    if (answer.type !== 'layout') return answer

    // Adopting a layout writes to disk. Ignore a failure unless this is a layout request, so that a full disk does not
    // make plain reads fail.
    if (answer.layout) {
      await layouts.adopt(answer.layout).catch((error: unknown) => {
        if (isLayoutRequest(request)) throw error
      })
    }

    // A request with a stamp is served only under that layout, so send the layout to a member that is behind.
    if ('stamp' in request) {
      const layout = layouts.require(request.stamp)
      const isPeerBehind = stampOf(answer.layout) < request.stamp
      if (isPeerBehind) await this.#call(peer, { type: 'adopt', layout }, anyLayout, options)
    }

    // Try once more, now that both should have the same layout.
    const second = await this.#call(peer, request, anyLayout, options)
    if (second.type !== 'layout') return second
    if (second.layout) await layouts.adopt(second.layout)
    throw layoutChanged()
  }

  async #call(peer: PeerId, request: Request, stamp: string, options: AskOptions): Promise<Answer> {
    const { membership, rings, layouts, calls } = this.#deps
    const { epoch, copies } = rings
    const reply = await calls.call(peer, this.#bytesOf(request, epoch, stamp), options)
    const answer = answers.decode(reply)
    if (isLayoutRequest(request)) {
      const isOlderRelease = answer.type === 'refused' && !answer.hasLayouts
      layouts.noteRelease(peer, isOlderRelease)
    }
    if (answer.type !== 'epoch') return unlessRefused(answer)

    membership.learn([...answer.claims])
    await rings.update()
    if (rings.epoch !== epoch) throw ringChanged()

    // The other member's ring is outdated: repeat the request with this peer's claims.
    const bytes = requests.encode({ epoch, claims: membership.claims(), request, stamp, copies })
    const secondReply = await calls.call(peer, bytes, options)
    const second = unlessRefused(answers.decode(secondReply))
    if (second.type === 'epoch') throw ringChanged()
    return second
  }

  #bytesOf(request: Request, epoch: string, stamp: string): Uint8Array {
    const cached = this.#encoded.get(request)
    if (cached?.epoch === epoch && cached.stamp === stamp) return cached.bytes

    const bytes = requests.encode({ epoch, claims: [], request, stamp, copies: this.#deps.rings.copies })
    this.#encoded.set(request, { epoch, stamp, bytes })
    return bytes
  }
}

/** The encoded sets in a `kept` or `record` answer. Empty for other types. */
export function setsOf(answer: Answer): readonly Uint8Array[] {
  if (answer.type === 'record') return answer.set ? [answer.set] : []
  return answer.type === 'kept' ? answer.news.filter((set) => set !== null) : []
}

const refusals = new Set<string>(['TOO_MANY_SIBLINGS', 'NOT_MEMBER'])

function unlessRefused(answer: Answer): Answer {
  if (answer.type !== 'refused') return answer
  const code = refusals.has(answer.code) ? (answer.code as RecordsErrorCode) : 'RECORD_INVALID'
  throw new RecordsError(code, answer.sentence)
}

function ringChanged(): RecordsError {
  return new RecordsError('RING_CHANGED', 'members are joining or leaving the cluster; try again', { retryable: true })
}
