// How two members come to know the same: they compare digests, and only if these differ the ids of what each knows, and
// then send each other what is missing. Gossip may be lost; this is not. The worker does it now and then with one member
// chosen by chance, and looks after this peer's own addresses.

import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import type { Entry } from './claim.ts'
import { claimedAddresses, type MemberList } from './member-list.ts'
import { claimsOf, type EntryMap } from './merge.ts'
import { answers, type Request, requests } from './messages.ts'

export interface ReconcilingDeps {
  calls: () => Calls
  network: Network
  random: Random
  log: Log
  memberList: MemberList
  /** Members that have proven themselves on a connection that is open. */
  proven: () => PeerId[]
}

export class Reconciling implements Worker {
  readonly name = 'comparing what members know'
  readonly #deps: ReconcilingDeps
  #waitedMs = 0
  #compared = 0

  constructor(deps: ReconcilingDeps) {
    this.#deps = deps
  }

  status(): string {
    return `knows ${counted(this.#deps.memberList.entries.size, 'peer')}; compared ${counted(this.#compared, 'time')} since the start`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { memberList, network, random, proven } = this.#deps
    const { own } = memberList
    const addresses = claimedAddresses(network.addresses())
    if (own && own.state !== 'left' && own.addresses.join() !== addresses.join()) await memberList.claim({ addresses })
    await memberList.save()
    this.#waitedMs += times.addressesPollMs
    if (this.#waitedMs >= times.reconcileEveryMs) {
      this.#waitedMs = 0
      const peers = proven()
      const peer = peers[Math.floor(random.unit() * peers.length)]
      if (peer !== undefined) await this.with(peer, { signal }).catch((error: unknown) => this.#failed(peer, error))
    }
    // Spread by a quarter, so that members which started together do not all compare at once.
    return { next: 'later', delayMs: times.addressesPollMs * (0.75 + 0.5 * random.unit()), idleMs: times.idleProbeMs }
  }

  // The next time it is another member.
  #failed(peer: PeerId, error: unknown): void {
    this.#deps.log.debug(`nothing was compared with ${peer}: ${sentenceOf(error)}`)
  }

  /** Compares with one member, both ways. */
  async with(peer: PeerId, options: Abortable): Promise<void> {
    const { memberList } = this.#deps
    const calls = this.#deps.calls()
    const compare = requests.encode({ kind: 'compare', digest: memberList.digest })
    const theirs = new Set(answers.compare.decode(await calls.call(peer, compare, options)).ids)
    this.#compared++
    if (theirs.size === 0) return
    const entries = this.#entriesBut(theirs)
    const wanted = [...theirs].filter((id) => !memberList.ids.has(id))
    if (entries.length === 0 && wanted.length === 0) return
    const exchange = requests.encode({ kind: 'exchange', entries, wanted })
    memberList.learn(answers.exchange.decode(await calls.call(peer, exchange, options)).entries, peer)
  }

  answerCompare(digest: Uint8Array): Uint8Array {
    const { memberList } = this.#deps
    return answers.compare.encode({ ids: sameBytes(digest, memberList.digest) ? [] : [...memberList.ids] })
  }

  answerExchange({ entries, wanted }: Request & { kind: 'exchange' }, from: PeerId): Uint8Array {
    const { memberList } = this.#deps
    const ids = new Set(wanted)
    const given = [...memberList.entries.values()].filter(({ id }) => ids.has(id))
    memberList.learn(entries, from)
    return answers.exchange.encode({ entries: fitting(given) })
  }

  #entriesBut(ids: ReadonlySet<string>): Uint8Array[] {
    const entries = [...this.#deps.memberList.entries.values()].filter(({ id }) => !ids.has(id))
    return fitting(entries)
  }
}

/** As many as may be sent at a time, encoded. */
export function fitting(entries: readonly Entry[], bytesMax: number = limits.exchangeBytesMax): Uint8Array[] {
  let room = bytesMax
  const encoded = entries.map(({ bytes }) => bytes)
  return encoded.filter(({ byteLength }) => {
    room -= byteLength
    return room >= 0
  })
}

/** What goes along with a request of another component: who is a member first. The rest is found when lists are compared. */
export function claimsToTell(map: EntryMap): Uint8Array[] {
  const notices = [...map.values()].filter(({ kind }) => kind === 'forgotten')
  return fitting([...claimsOf(map), ...notices], limits.claimBytesPerRequest).slice(0, limits.membersMax)
}
