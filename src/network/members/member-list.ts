// The durable list of members. It has one entry per peer: a "claim", which is the member's signed description of
// itself, or a notice that the peer was removed for good ("forgotten"). An "incarnation" is the counter that orders a
// member's claims, and the "ledger" is the signed history of roles.
//
// A peer *refutes* what is said about it by signing a claim with a higher incarnation. It does so when others suspect
// it of being down. It also does so when the cluster has a claim of its own that it does not remember, as after a lost
// disk. It then *outbids* that claim: it jumps far ahead, past any others that it may have forgotten.
//
// This peer's own claim is stored before it is sent, so that a crash cannot make it reuse an incarnation. Received
// entries are stored later, since they can be fetched again. The list sends nothing itself, and only notifies its
// listener of new entries.
import * as memberAdvice from '../../advice/members.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import { isLoopback, withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import { type Claim, type View, viewKey } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer, Table } from '../../core/ports.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import type { Rights } from '../../core/rights.ts'
import { type ClaimEntry, decodeEntry, type Entry, idOf, isGenuine, signClaim, signNotice } from './claim.ts'
import { Duplicates, outbidBy } from './duplicates.ts'
import { MembersError } from './errors.ts'
import { memberLimits, memberTimes } from './limits.ts'
import { changesView, claimsOf, digestOf, type EntryMap, isNews, merge, viewOf } from './merge.ts'
import { sentenceOfTrouble, usedTwice } from './problems.ts'

/** What the ledger says about members. Once roles are in use, it overrides the member list. */
export interface Admissions extends Pick<Rights, 'hasRoles' | 'roleOf' | 'wasAdmin' | 'onChange'> {
  standingOf(peer: PeerId): string | undefined
  assign(peer: PeerId, standing: 'forgotten'): Promise<void>
}

export interface MemberListDeps {
  admissions?: Admissions
  signer: Signer
  table: Table
  clock: Clock
  log: Log
}

/** The fields of its claim that a member may change. */
export type ClaimFields = Pick<Claim, 'state' | 'zone' | 'capacity' | 'addresses' | 'presence'>

/**
 * A listener for new entries. `by` is the peer with which they were exchanged directly; undefined for local and
 * gossiped entries. `view` is true if they changed the ring's members.
 */
export type OnNews = (news: { entries: Entry[]; by: PeerId | undefined; view: boolean }) => void

const prefix = 'entry/'

export class MemberList {
  readonly #deps: MemberListDeps
  readonly #stop = new AbortController()
  #fields: ClaimFields
  #entries: EntryMap = new Map()
  #hasWarnedFull = false

  // Caches, derived from the entries. `#merge` keeps `#ids` up to date, and `#setEntries` clears the others.
  #claims: readonly ClaimEntry[] | undefined
  #ids: Set<string> | undefined
  #view: View | undefined
  #digest: Uint8Array | undefined

  readonly #unsaved = new Map<PeerId, Entry>()
  #saving: Promise<void> | undefined

  /** Serializes this peer's own claims, so that each gets a new incarnation. */
  readonly #claimTurns = new Turns()
  #refutedMs = Number.NEGATIVE_INFINITY
  readonly #duplicates = new Duplicates()
  /** After an outbid, our claims have higher incarnations than this. Unknown claims up to it need no further answer. */
  #outbidIncarnation = 0

  #onNews: OnNews = () => {}
  #onDuplicate = () => {}

  constructor(deps: MemberListDeps, fields: ClaimFields) {
    this.#deps = deps
    this.#fields = fields
  }

  /** Loads the stored entries. Damaged ones are dropped, since other members have them. */
  load(): void {
    const { table, log } = this.#deps
    const entries: Entry[] = []

    for (const [key, bytes] of table.range({ from: prefix, to: `${prefix}~` })) {
      try {
        entries.push(this.#requireGenuine(decodeEntry(bytes)))
      } catch (error) {
        log.warn(`the stored entry of member ${key.slice(prefix.length)} is damaged: ${sentenceOf(error)}`)
      }
    }

    this.#ids = undefined
    this.#setEntries(merge(this.#entries, entries).map, { hasViewChanged: true })
  }

  /** Sets the listeners. `onDuplicate` is called when another machine is found to run with this peer's identity. */
  listen(onNews: OnNews, onDuplicate: () => void): void {
    this.#onNews = onNews
    this.#onDuplicate = onDuplicate
  }

  /** The location of another machine that runs with this peer's identity; undefined if none is known. */
  get duplicate(): string | undefined {
    return this.#duplicates.duplicate(this.#deps.clock.monotonicMs())
  }

  get entries(): EntryMap {
    return this.#entries
  }

  /** The joined members from which the ring is computed. Returns the same object until they change. */
  get view(): View {
    this.#view ??= viewOf(this.#admittedEntries())
    return this.#view
  }

  /** The IDs of all entries. */
  get ids(): ReadonlySet<string> {
    this.#ids ??= new Set([...this.#entries.values()].map(({ id }) => id))
    return this.#ids
  }

  get digest(): Uint8Array {
    this.#digest ??= digestOf(this.#entries)
    return this.#digest
  }

  /** This peer's own claim; undefined before the first one, and after the peer was forgotten. */
  get own(): Claim | undefined {
    return this.claimOf(this.#deps.signer.self)
  }

  claimOf(peer: PeerId): Claim | undefined {
    const entry = this.#entries.get(peer)
    return entry?.kind === 'claim' && this.isAdmitted(peer) ? entry.claim : undefined
  }

  /** The member that signed the notice that this peer is forgotten; undefined if there is no such notice. */
  get forgottenBy(): PeerId | undefined {
    const entry = this.entries.get(this.#deps.signer.self)
    return entry?.kind === 'forgotten' ? entry.author : undefined
  }

  isForgotten(peer: PeerId): boolean {
    return this.#entries.get(peer)?.kind === 'forgotten' || this.#deps.admissions?.standingOf(peer) === 'forgotten'
  }

  /**
   * Whether a peer's claim counts. Without roles, every claim does. With roles, another peer must have a role. Our own
   * claim counts even without a role, so that we can be admitted again, unless we have been forgotten.
   */
  isAdmitted(peer: PeerId): boolean {
    const { admissions, signer } = this.#deps
    if (!admissions?.hasRoles) return true

    if (peer === signer.self) return !this.isForgotten(peer)
    return admissions.roleOf(peer) !== undefined
  }

  /**
   * Recomputes which members are admitted, after the ledger has changed. Returns true if the view changed as a result.
   */
  readmit(): boolean {
    const before = this.view
    this.#setEntries(this.#entries, { hasViewChanged: true })

    // Keep the old object if the members are the same, because callers compare views by identity.
    if (viewKey(this.view) === viewKey(before)) this.#view = before
    return this.view !== before
  }

  #admittedEntries(): EntryMap {
    if (!this.#deps.admissions?.hasRoles) return this.#entries
    return new Map([...this.#entries].filter(([peer]) => this.isAdmitted(peer)))
  }

  /**
   * Whether the ledger allows an entry. With roles, a claim must be from a peer that the ledger knows. Members are then
   * forgotten in the ledger, so a notice counts only if it is about a peer without a role, and a current or former
   * admin signed it.
   */
  #isAllowed({ kind, peer, author }: Entry): boolean {
    const { admissions } = this.#deps
    if (!admissions?.hasRoles) return true
    if (kind === 'claim') return admissions.standingOf(peer) !== undefined

    const sinceEverMs = 0
    return admissions.roleOf(peer) === undefined && admissions.wasAdmin(author, sinceEverMs)
  }

  /** The claims of admitted members, sorted by PeerId. Returns the same array until the list changes. */
  claims(): readonly ClaimEntry[] {
    this.#claims ??= claimsOf(this.#admittedEntries())
    return this.#claims
  }

  /** Merges the new, correctly signed entries and returns them. Malformed and forged ones are dropped. */
  learn(encoded: Iterable<Uint8Array>, by?: PeerId): Entry[] {
    const entries: Entry[] = []

    for (const bytes of encoded) {
      // Most received entries are already known, and need no decoding.
      if (this.ids.has(idOf(bytes))) continue

      try {
        const entry = decodeEntry(bytes)
        if (this.#accepts(entry)) entries.push(entry)
      } catch (error) {
        this.#deps.log.debug(sentenceOf(error))
      }
    }
    if (entries.length === 0) return entries

    const news = this.#merge(entries, by)
    for (const entry of news) this.#unsaved.set(entry.peer, entry)
    if (news.length > 0) void this.save()

    return news
  }

  /** Whether to merge a received entry. A claim in our own name is outbid instead. Throws CLAIM_INVALID if forged. */
  #accepts(entry: Entry): boolean {
    // Compare first: checking a signature costs a hundred times as much.
    if (!isNews(this.#entries, entry)) {
      // The first entry for a peer is always news, unless the list has no room for it.
      const isListFull = !this.#entries.has(entry.peer)
      if (isListFull) this.#warnFull(entry)
      return false
    }

    if (!this.#isAllowed(entry)) return false
    this.#requireGenuine(entry)

    if (entry.kind === 'claim' && entry.peer === this.#deps.signer.self) {
      this.#onUnknownOwnClaim(entry.claim)
      return false
    }
    return true
  }

  /** Signs a claim with the changed fields, stores it and notifies the listener. Throws NOT_JOINED if forgotten. */
  claim(change: Partial<ClaimFields>): Promise<void> {
    return this.#claimTurns.run(() => this.#claimNow(change, 0))
  }

  /** Claims a higher incarnation than the given one, which was suspected or dates from before our disk was lost. */
  refute(incarnation: number): void {
    this.#claimTurns.run(() => this.#refuteNow(incarnation)).catch((error) => this.#logWriteFailure(error))
  }

  /**
   * Removes a member permanently, by a signed notice or, with roles, in the ledger. Resolves when that is durable.
   * Throws MEMBER_UNKNOWN, FORGET_SELF.
   */
  async forget(peer: PeerId): Promise<void> {
    const { signer, table, admissions } = this.#deps
    if (peer === signer.self)
      throw new MembersError('FORGET_SELF', `a member cannot forget itself: ${memberAdvice.leaveOrForgetElsewhere}`)
    if (this.isForgotten(peer)) return

    const isKnown = this.#entries.has(peer) || admissions?.standingOf(peer)
    if (!isKnown)
      throw new MembersError('MEMBER_UNKNOWN', `${peer} is not a member of this cluster; ${memberAdvice.list}`)

    if (admissions?.hasRoles) return await admissions.assign(peer, 'forgotten')

    const notice = signNotice(signer, peer)
    await table.write([{ put: prefix + peer, value: notice.bytes }])
    this.#merge([notice], undefined)

    // Store the notice again, since a concurrent save of the peer's claim may have overwritten it.
    this.#unsaved.set(peer, notice)
    await this.save()
  }

  /** Writes the unsaved entries. If that fails, the next save retries them. */
  save(): Promise<void> {
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = undefined
    })
    return this.#saving
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error('this peer is stopping'))
    // Wait for the claims that are still queued.
    await this.#claimTurns.run(async () => {})
    await this.save()
  }

  async #saveAll(): Promise<void> {
    // Yield, so that entries that arrive in the same tick share one write.
    await Promise.resolve()
    while (this.#unsaved.size > 0) {
      const batch = [...this.#unsaved.values()]
      this.#unsaved.clear()

      try {
        await this.#deps.table.write(batch.map(({ peer, bytes }) => ({ put: prefix + peer, value: bytes })))
      } catch (error) {
        for (const entry of batch) {
          if (!this.#unsaved.has(entry.peer)) this.#unsaved.set(entry.peer, entry)
        }
        this.#logWriteFailure(error)
        return
      }
    }
  }

  async #refuteNow(incarnation: number): Promise<void> {
    const { clock } = this.#deps
    const { own } = this
    if (!own || own.incarnation > incarnation) return

    const waitMs = this.#refutedMs + memberTimes.refuteEveryMs - clock.monotonicMs()
    if (waitMs > 0) await sleep(clock, waitMs, this.#stop.signal)

    await this.#claimNow({}, incarnation)
    this.#refutedMs = clock.monotonicMs()
  }

  async #claimNow(change: Partial<ClaimFields>, aboveIncarnation: number): Promise<void> {
    const { signer, table } = this.#deps
    const { self } = signer
    if (this.isForgotten(self)) throw new MembersError('NOT_JOINED', 'this peer was forgotten by its cluster')

    const fields = { ...this.#fields, ...change }
    const incarnation = Math.max(this.own?.incarnation ?? 0, aboveIncarnation) + 1
    const entry = signClaim(signer, { peer: self, incarnation, ...fields, knowsPresence: true })

    await table.write([{ put: prefix + self, value: entry.bytes }])
    this.#fields = fields
    this.#merge([entry], undefined)
  }

  #merge(entries: Entry[], by: PeerId | undefined): Entry[] {
    const { map, news } = merge(this.#entries, entries)
    if (news.length === 0) return news

    const hasViewChanged = news.some((entry) => changesView(this.#entries.get(entry.peer), entry))
    for (const { id, peer } of news) {
      const replaced = this.#entries.get(peer)
      if (replaced) this.#ids?.delete(replaced.id)
      this.#ids?.add(id)
    }

    this.#setEntries(map, { hasViewChanged })
    this.#onNews({ entries: news, by, view: hasViewChanged })
    return news
  }

  #setEntries(map: EntryMap, { hasViewChanged }: { hasViewChanged: boolean }): void {
    this.#entries = map
    this.#claims = undefined
    this.#digest = undefined
    if (hasViewChanged) this.#view = undefined
  }

  #requireGenuine(entry: Entry): Entry {
    if (isGenuine(this.#deps.signer, entry)) return entry
    throw new MembersError('CLAIM_INVALID', `a membership entry for ${entry.peer} was not signed by ${entry.author}`)
  }

  /** Handles an unknown claim signed with our key: our disk was lost or restored, or a copy of it is in use. */
  #onUnknownOwnClaim(claim: Claim): void {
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
    this.#onDuplicate()
  }

  #warnFull({ peer }: Entry): void {
    // Warn only once, since the rejected entry keeps arriving.
    if (this.#hasWarnedFull) return
    this.#hasWarnedFull = true

    this.#deps.log.warn(
      `this cluster has reached its member limit, so ${peer} was not added; ${memberAdvice.forgetLost}`,
    )
  }

  #logWriteFailure(error: unknown): void {
    if (!this.#stop.signal.aborted) this.#deps.log.warn(`the list of members was not written: ${sentenceOf(error)}`)
  }
}

/** Normalizes addresses for a claim: no `/p2p/…` suffix, a stable order, and loopback after routable addresses. */
export function claimedAddresses(addresses: string[]): string[] {
  const withoutPeerIds = addresses.map(withoutPeerId)
  const usable = [...new Set(withoutPeerIds)].filter((address) => address.length <= limits.addressCharactersMax).sort()

  // potluck before 0.5.0 cannot dial WebSocket, so all WebSocket addresses but the first are ranked last.
  // The pattern matches a `/ws` or `/wss` component.
  const webSockets = withoutPeerIds.filter((address) => /\/wss?(\/|$)/.test(address))
  const spareWebSockets = new Set(webSockets.slice(1))

  const rank = (address: string): number => {
    if (isRendezvous(address)) return 0
    if (spareWebSockets.has(address)) return 3
    return isLoopback(address) ? 2 : 1
  }

  // The last slot is reserved for the address that encodes presence (see claim.ts).
  return usable.sort((a, b) => rank(a) - rank(b)).slice(0, memberLimits.claimAddressesMax - 1)
}

/** The claims in a table, for use while no peer runs. Their signatures are not checked again. */
export function storedClaims(table: Table): Claim[] {
  const claims: Claim[] = []
  for (const [, bytes] of table.range({ from: prefix, to: `${prefix}~` })) {
    try {
      const entry = decodeEntry(bytes)
      if (entry.kind === 'claim') claims.push(entry.claim)
    } catch {
      // `MemberList.load` reports a damaged entry at the next start.
    }
  }
  return claims
}
