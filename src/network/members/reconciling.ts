// Reconciles the member lists of two peers, which makes up for lost gossip. They compare digests, then entry IDs if the
// digests differ, and send each other the missing entries. The worker does this periodically with a random connected
// member, and also keeps the addresses in this peer's claim (its signed description of itself) up to date.

import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Network } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import type { Entry } from './claim.ts'
import { claimedAddresses } from './claimed-addresses.ts'
import { memberLimits, memberTimes } from './limits.ts'
import type { MemberList } from './member-list.ts'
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
  #comparisonCount = 0

  constructor(deps: ReconcilingDeps) {
    this.#deps = deps
  }

  status(): string {
    const peers = counted(this.#deps.memberList.entries.size, 'peer')
    return `knows ${peers}; compared member lists ${counted(this.#comparisonCount, 'time')} since the start`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { memberList, random } = this.#deps

    const newAddresses = this.#changedAddresses()
    if (newAddresses) await memberList.claim({ addresses: newAddresses })
    await memberList.save()

    this.#waitedMs += memberTimes.addressesPollMs
    if (this.#waitedMs >= memberTimes.reconcileEveryMs) {
      this.#waitedMs = 0

      const peer = this.#randomConnectedMember()
      if (peer !== undefined) await this.with(peer, { signal }).catch((error: unknown) => this.#logFailure(peer, error))
    }

    // Jitter of 25%, so that members which started together do not all compare at once.
    const jitter = 0.75 + 0.5 * random.unit()
    return { next: 'later', delayMs: memberTimes.addressesPollMs * jitter, idleMs: memberTimes.idleProbeMs }
  }

  /** This peer's addresses, if it is a member and its claim lists other ones. */
  #changedAddresses(): string[] | undefined {
    const { own } = this.#deps.memberList
    const addresses = claimedAddresses(this.#deps.network.addresses())
    if (!own || own.state === 'left') return undefined

    return own.addresses.join() === addresses.join() ? undefined : addresses
  }

  #randomConnectedMember(): PeerId | undefined {
    const peers = this.#deps.proven()
    return peers[Math.floor(this.#deps.random.unit() * peers.length)]
  }

  // No retry is needed, since the next round picks a member again.
  #logFailure(peer: PeerId, error: unknown): void {
    this.#deps.log.debug(`could not compare member lists with ${peer}: ${sentenceOf(error)}`)
  }

  /** Compares member lists with one member. If they differ, each side receives the entries that it lacks. */
  async with(peer: PeerId, options: Abortable): Promise<void> {
    const { memberList } = this.#deps
    const calls = this.#deps.calls()

    const compare = requests.encode({ kind: 'compare', digest: memberList.digest })
    const comparison = answers.compare.decode(await calls.call(peer, compare, options))
    this.#comparisonCount++

    const theirIds = new Set(comparison.ids)
    // An answer without IDs means that the lists are equal.
    if (theirIds.size === 0) return

    const entries = this.#entriesExcept(theirIds)
    const wanted = [...theirIds].filter((id) => !memberList.ids.has(id))
    if (entries.length === 0 && wanted.length === 0) return

    const exchange = requests.encode({ kind: 'exchange', entries, wanted })
    const answer = answers.exchange.decode(await calls.call(peer, exchange, options))
    memberList.learn(answer.entries, peer)
  }

  answerCompare(digest: Uint8Array): Uint8Array {
    const { memberList } = this.#deps
    const isSame = sameBytes(digest, memberList.digest)
    return answers.compare.encode({ ids: isSame ? [] : [...memberList.ids] })
  }

  answerExchange({ entries, wanted }: Request & { kind: 'exchange' }, from: PeerId): Uint8Array {
    const { memberList } = this.#deps
    const ids = new Set(wanted)
    const requestedEntries = [...memberList.entries.values()].filter(({ id }) => ids.has(id))

    memberList.learn(entries, from)
    return answers.exchange.encode({ entries: fitting(requestedEntries) })
  }

  #entriesExcept(ids: ReadonlySet<string>): Uint8Array[] {
    const entries = [...this.#deps.memberList.entries.values()].filter(({ id }) => !ids.has(id))
    return fitting(entries)
  }
}

/** The encodings of the leading entries that fit in `bytesMax`. */
export function fitting(entries: readonly Entry[], bytesMax: number = memberLimits.exchangeBytesMax): Uint8Array[] {
  const encoded: Uint8Array[] = []
  let roomBytes = bytesMax

  for (const { bytes } of entries) {
    roomBytes -= bytes.byteLength
    if (roomBytes < 0) break
    encoded.push(bytes)
  }
  return encoded
}

/** The entries to attach to another component's request, claims first. Reconciliation delivers any that do not fit. */
export function claimsToAttach(map: EntryMap): Uint8Array[] {
  const notices = [...map.values()].filter(({ kind }) => kind === 'forgotten')
  return fitting([...claimsOf(map), ...notices], memberLimits.claimBytesPerRequest).slice(0, limits.membersMax)
}
