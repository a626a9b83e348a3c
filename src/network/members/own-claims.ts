// Signs this peer's *claims*, its descriptions of itself. Each has a higher *incarnation* (a counter) than the last,
// and is stored before it is sent, so that a crash cannot make the peer reuse an incarnation.
//
// A peer *refutes* what is said about it by signing a new claim, for example when others suspect it of being down.
// After a lost disk, the cluster may have a claim that the peer does not remember. The peer then *outbids* that claim:
// its incarnation jumps far ahead, past any others that it may have forgotten.
import { type Clock, sleep } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import type { Claim } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer, Table } from '../../core/ports.ts'
import { type Entry, signClaim } from './claim.ts'
import { Duplicates, outbidBy } from './duplicates.ts'
import { MembersError } from './errors.ts'
import { memberTimes } from './limits.ts'
import { sentenceOfTrouble, usedTwice } from './problems.ts'
import { entryPrefix } from './stored-entries.ts'

/** The fields of its claim that a member may change. */
export type ClaimFields = Pick<Claim, 'state' | 'zone' | 'capacity' | 'addresses' | 'presence'>

interface OwnClaimsDeps {
  signer: Signer
  table: Table
  clock: Clock
  log: Log
}

/** What `OwnClaims` needs from the member list. */
interface List {
  /** This peer's current claim. */
  own: () => Claim | undefined
  isForgotten: (peer: PeerId) => boolean
  /** Called with each new claim once it is stored. */
  onClaim: (entry: Entry) => void
  onDuplicate: () => void
  onWriteFailure: (error: unknown) => void
  stopSignal: AbortSignal
}

export class OwnClaims {
  readonly #deps: OwnClaimsDeps
  readonly #list: List
  #fields: ClaimFields
  /** Serializes the claims, so that each gets a new incarnation. */
  readonly #turns = new Turns()
  #refutedMs = Number.NEGATIVE_INFINITY
  readonly #duplicates = new Duplicates()
  /** The incarnation to which the last outbid has jumped. */
  #outbidIncarnation = 0

  constructor(deps: OwnClaimsDeps, fields: ClaimFields, list: List) {
    this.#deps = deps
    this.#fields = fields
    this.#list = list
  }

  /** The location of another machine that runs with this peer's identity; undefined if none is known. */
  get duplicate(): string | undefined {
    return this.#duplicates.duplicate(this.#deps.clock.monotonicMs())
  }

  claim(change: Partial<ClaimFields>): Promise<void> {
    return this.#turns.run(() => this.#claimNow(change, 0))
  }

  /** Claims a higher incarnation than the given one, in the background. */
  refute(incarnation: number): void {
    this.#turns.run(() => this.#refuteNow(incarnation)).catch(this.#list.onWriteFailure)
  }

  /** Resolves when the claims that are queued now have ended. */
  settled(): Promise<void> {
    return this.#turns.run(async () => {})
  }

  async #refuteNow(incarnation: number): Promise<void> {
    const { clock } = this.#deps
    const own = this.#list.own()
    if (!own || own.incarnation > incarnation) return

    const waitMs = this.#refutedMs + memberTimes.refuteEveryMs - clock.monotonicMs()
    if (waitMs > 0) await sleep(clock, waitMs, this.#list.stopSignal)

    await this.#claimNow({}, incarnation)
    this.#refutedMs = clock.monotonicMs()
  }

  async #claimNow(change: Partial<ClaimFields>, aboveIncarnation: number): Promise<void> {
    const { signer, table } = this.#deps
    const { self } = signer
    if (this.#list.isForgotten(self)) throw new MembersError('NOT_JOINED', 'this peer was forgotten by its cluster')

    const fields = { ...this.#fields, ...change }
    const incarnation = Math.max(this.#list.own()?.incarnation ?? 0, aboveIncarnation) + 1
    const entry = signClaim(signer, { peer: self, incarnation, ...fields, knowsPresence: true })

    await table.write([{ put: entryPrefix + self, value: entry.bytes }])
    this.#fields = fields
    this.#list.onClaim(entry)
  }

  /** Handles an unknown claim signed with our key: our disk was lost or restored, or a copy of it is in use. */
  answerUnknown(claim: Claim): void {
    const { clock, log } = this.#deps
    // Ignore a claim that is already being outbid, since it may arrive more than once.
    if (claim.incarnation <= this.#outbidIncarnation) return

    // Unknown claims that keep coming mean that another machine runs with our identity. Outbidding then stops.
    const { claims: mustOutbid, isNews: isNewDuplicate } = this.#duplicates.noteUnknownClaim(claim, clock.monotonicMs())
    if (isNewDuplicate) this.#reportDuplicate()
    if (!mustOutbid) return

    log.info(
      `this peer has been a member before: the cluster has a membership entry for it (number ${claim.incarnation}) that its home directory lacks; replacing the entry with a newer one`,
    )
    this.#outbidIncarnation = claim.incarnation + outbidBy
    this.refute(this.#outbidIncarnation)
  }

  /** Records that a machine with this peer's identity has answered at `place`. */
  noteDuplicate(place: string): void {
    if (this.#duplicates.seen(place, this.#deps.clock.monotonicMs())) this.#reportDuplicate()
  }

  #reportDuplicate(): void {
    this.#deps.log.warn(sentenceOfTrouble(usedTwice(this.duplicate!)))
    this.#list.onDuplicate()
  }
}
