// Asks members to stage the blocks of a commit, that is, to store them provisionally, until enough have done so.
// A *voter* is a member that counts toward the majority.

import * as historyAdvice from '../../advice/history.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { PinsError } from '../../content/pins/errors.ts'
import type { Records } from '../../content/records/records.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockWriter, Calls, Membership } from '../../core/ports.ts'
import { commitLimits, commitTimes } from './limits.ts'
import { type StageRequest, type Staging, stageAnswers, stageRequests } from './staging.ts'

export interface StagingRoundDeps {
  /** The machines whose role is `admin` or `member`. */
  membership: Membership
  records: Pick<Records, 'votes'>
  staging: Staging
  calls: Calls
  /** Members that accept blocks inside a staging request, which bypasses their bandwidth limits. */
  unlimited: Set<PeerId>
  isUploadLimited: () => boolean
  clock: Clock
}

export interface Wanted extends Abortable {
  /** How many machines must stage the blocks. */
  count: number
  /** If given, only these members count towards `count`. */
  voters: ReadonlySet<PeerId> | undefined
  sizeBytes: number
  /** The folder's holders. They are preferred, since they will fetch these blocks anyway. */
  holders: ReadonlySet<PeerId>
  /** Buffers the blocks that are not in this machine's store yet. */
  writer: BlockWriter
  /** Flushes `writer`, so that other members can fetch its blocks. It may be called repeatedly. */
  store: () => Promise<unknown>
}

/** The members that offer storage. */
export function storageMembersIn(membership: Membership): PeerId[] {
  const { members } = membership.view()
  return members.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
}

/** Lower ranks are asked first: this machine, then online members, then the rest. Holders lead in each class. */
function rankOf(peer: PeerId, membership: Membership, holders: ReadonlySet<PeerId>): number {
  if (peer === membership.self) return 0

  const isOnline = membership.member(peer)?.liveness === 'alive'
  if (isOnline) return holders.has(peer) ? 1 : 2
  return holders.has(peer) ? 3 : 4
}

/** Asks voters in the order of their rank, as many at a time as are still needed, until enough have the blocks. */
export class StagingRound {
  readonly #deps: StagingRoundDeps
  readonly #request: StageRequest
  readonly #wanted: Wanted
  /** The members that have the blocks. */
  readonly #staged: PeerId[] = []
  /** The reasons of members that have no room. */
  readonly #refusals: string[] = []
  /** The errors of failed requests, and the other members that they went to. */
  readonly #failures: string[] = []
  readonly #failedPeers = new Set<PeerId>()
  #runningCount = 0
  /** How many more members than needed are asked. It grows whenever an answer is overdue. */
  #spareCount = 0
  /** Resolves when a member answers or an answer is overdue. */
  #nextEvent = Promise.withResolvers<void>()

  constructor(deps: StagingRoundDeps, request: StageRequest, wanted: Wanted) {
    this.#deps = deps
    this.#request = request
    this.#wanted = wanted
  }

  /** Returns the members that have staged the blocks. Throws NO_ROOM or COPIES_UNAVAILABLE. */
  async run(): Promise<PeerId[]> {
    const { membership } = this.#deps
    const { count, voters, holders, signal } = this.#wanted
    const rank = (peer: PeerId): number => rankOf(peer, membership, holders)
    const candidates = storageMembersIn(membership).filter((peer) => voters?.has(peer) ?? true)
    const unasked = candidates.filter((peer) => !this.#isDead(peer)).sort((a, b) => rank(a) - rank(b))

    while (this.#staged.length < count) {
      while (this.#expectedCount < count + this.#spareCount && unasked.length > 0) void this.#ask(unasked.shift()!)

      signal?.throwIfAborted()
      if (this.#expectedCount < count) throw this.#shortageAmong(candidates)

      const cancelTimer = this.#startOverdueTimer()
      await this.#nextEvent.promise
      cancelTimer()
      this.#nextEvent = Promise.withResolvers()
    }
    return [...this.#staged]
  }

  /** How many members will have the blocks if all running requests succeed. */
  get #expectedCount(): number {
    return this.#staged.length + this.#runningCount
  }

  /** Asks one member and records the outcome. Never throws. */
  async #ask(peer: PeerId): Promise<void> {
    const { sizeBytes, writer, store, signal } = this.#wanted
    const timeoutMs = commitTimes.deadlineMs + sizeBytes / commitLimits.bytesPerMsMin

    this.#runningCount++
    try {
      const refusal = await stageAt(this.#deps, peer, this.#request, { writer, store, signal, timeoutMs })
      if (refusal === undefined) this.#staged.push(peer)
      else this.#refusals.push(refusal)
    } catch (error) {
      this.#failures.push(sentenceOf(error))
      if (peer !== this.#deps.membership.self) this.#failedPeers.add(peer)
    }
    this.#runningCount--
    this.#nextEvent.resolve()
  }

  #startOverdueTimer(): () => void {
    const overdueMs = commitTimes.hedgeMs + this.#wanted.sizeBytes / commitLimits.bytesPerMsExpected
    return this.#deps.clock.timer(overdueMs, () => {
      this.#spareCount++
      this.#nextEvent.resolve()
    })
  }

  #shortageAmong(candidates: readonly PeerId[]): Error {
    const absent = candidates.filter((peer) => this.#failedPeers.has(peer) || this.#isDead(peer))
    const outcome = { count: this.#wanted.count, refusals: this.#refusals, failures: this.#failures }
    return shortage(outcome, this.#deps.records.votes.advise(absent))
  }

  #isDead(peer: PeerId): boolean {
    return this.#deps.membership.member(peer)?.liveness === 'dead'
  }
}

/** Stages the blocks on one machine. Returns undefined on success, or the reason why that machine has no room. */
export async function stageAt(
  { membership, staging, calls, unlimited, isUploadLimited }: StagingRoundDeps,
  peer: PeerId,
  request: StageRequest,
  { writer, store, ...options }: Pick<Wanted, 'writer' | 'store' | 'signal'> & { timeoutMs: number },
): Promise<string | undefined> {
  if (peer === membership.self) return await staging.stage(request, peer, { ...options, writer }).finally(store)

  // Send the blocks with the request if possible. Otherwise the member fetches them, so they must be stored first.
  const maySendBlocks = unlimited.has(peer) && !isUploadLimited()
  const blocks = maySendBlocks ? request.blocks : []
  if (blocks.length === 0) await store()

  const encoded = stageRequests.encode({ ...request, blocks })
  const answer = stageAnswers.decode(await calls.call(peer, encoded, options))

  if (answer.takesBlocks) unlimited.add(peer)
  else unlimited.delete(peer)
  return answer.noRoom
}

function shortage(
  { count, refusals, failures }: { count: number; refusals: string[]; failures: string[] },
  absenceAdvice: Sentence,
): Error {
  const machines = count === 1 ? 'machine' : 'machines'
  const needs = `a write must be stored on ${count} ${machines}`
  if (refusals[0])
    return new PinsError(
      'NO_ROOM',
      advise`${needs}, and too few have room: ${refusals[0]}; ${historyAdvice.purgeBucket}`,
    )

  const detail = failures[0] ? `: ${failures[0]}` : ''
  const why = advise`${needs}, and too few machines that offer storage can be reached${detail}; ${absenceAdvice}`
  return new PinsError('COPIES_UNAVAILABLE', why, { retryable: true })
}
