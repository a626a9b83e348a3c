// The durable list of members. It has one entry per peer: a "claim", which is the member's signed description of
// itself, or a notice that the peer was removed for good ("forgotten"). An "incarnation" is the counter that orders a
// member's claims, and the "ledger" is the signed history of roles.
//
// own-claims.ts signs this peer's own claims, and stored-entries.ts saves the received ones. The list sends nothing
// itself, and only notifies its listener of new entries.
import * as memberAdvice from '../../advice/members.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { advise } from '../../base/suggestions.ts'
import { type Claim, type View, viewKey } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Signer, Table } from '../../core/ports.ts'
import type { Rights } from '../../core/rights.ts'
import { type ClaimEntry, decodeEntry, type Entry, idOf, isGenuine, signNotice } from './claim.ts'
import { MembersError } from './errors.ts'
import { changesView, claimsOf, digestOf, type EntryMap, isNews, merge, viewOf } from './merge.ts'
import { type ClaimFields, OwnClaims } from './own-claims.ts'
import { EntrySaver, entryPrefix } from './stored-entries.ts'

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

/**
 * A listener for new entries. `by` is the peer with which they were exchanged directly; undefined for local and
 * gossiped entries. `view` is true if they changed the ring's members.
 */
export type OnNews = (news: { entries: Entry[]; by: PeerId | undefined; view: boolean }) => void

export class MemberList {
  readonly #deps: MemberListDeps
  readonly #stop = new AbortController()
  #entries: EntryMap = new Map()
  #hasWarnedFull = false

  // Caches, derived from the entries. `#merge` keeps `#ids` up to date, and `#setEntries` clears the others.
  #claims: readonly ClaimEntry[] | undefined
  #ids: Set<string> | undefined
  #view: View | undefined
  #digest: Uint8Array | undefined

  readonly #saver: EntrySaver
  readonly #ownClaims: OwnClaims

  #onNews: OnNews = () => {}
  #onDuplicate = () => {}

  constructor(deps: MemberListDeps, fields: ClaimFields) {
    this.#deps = deps

    const logWriteFailure = (error: unknown): void => this.#logWriteFailure(error)
    this.#saver = new EntrySaver(deps, logWriteFailure)
    this.#ownClaims = new OwnClaims(deps, fields, {
      own: () => this.own,
      isForgotten: (peer) => this.isForgotten(peer),
      onClaim: (entry) => this.#merge([entry], undefined),
      onDuplicate: () => this.#onDuplicate(),
      onWriteFailure: logWriteFailure,
      stopSignal: this.#stop.signal,
    })
  }

  /** Loads the stored entries. Damaged ones are dropped, since other members have them. */
  load(): void {
    const { table, log } = this.#deps
    const entries: Entry[] = []

    for (const [key, bytes] of table.range({ from: entryPrefix, to: `${entryPrefix}~` })) {
      try {
        entries.push(this.#requireGenuine(decodeEntry(bytes)))
      } catch (error) {
        log.warn(`the stored entry of member ${key.slice(entryPrefix.length)} is damaged: ${sentenceOf(error)}`)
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
    return this.#ownClaims.duplicate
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

  /** Whether the ledger allows a received entry into the list. Without roles, it allows all. */
  #mayBeListed({ kind, peer, author }: Entry): boolean {
    const { admissions } = this.#deps
    if (!admissions?.hasRoles) return true
    if (kind === 'claim') return admissions.standingOf(peer) !== undefined

    // With roles, members are forgotten in the ledger. So a notice counts only for a peer without a role, and only if
    // its author has been an admin at any time.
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
        if (this.#screen(entry)) entries.push(entry)
      } catch (error) {
        this.#deps.log.debug(sentenceOf(error))
      }
    }
    if (entries.length === 0) return entries

    const news = this.#merge(entries, by)
    for (const entry of news) this.#saver.add(entry)
    if (news.length > 0) void this.save()

    return news
  }

  /** True if a received entry is to be merged. Answers a claim in our own name instead. Throws CLAIM_INVALID. */
  #screen(entry: Entry): boolean {
    // Compare first: checking a signature costs a hundred times as much.
    if (!isNews(this.#entries, entry)) {
      // The first entry for a peer is always news, unless the list has no room for it.
      const isListFull = !this.#entries.has(entry.peer)
      if (isListFull) this.#warnFull(entry)
      return false
    }

    if (!this.#mayBeListed(entry)) return false
    this.#requireGenuine(entry)

    if (entry.kind === 'claim' && entry.peer === this.#deps.signer.self) {
      this.#ownClaims.answerUnknown(entry.claim)
      return false
    }
    return true
  }

  /** Signs a claim with the changed fields, stores it and notifies the listener. Throws NOT_JOINED if forgotten. */
  claim(change: Partial<ClaimFields>): Promise<void> {
    return this.#ownClaims.claim(change)
  }

  /** Claims a higher incarnation than the given one, which was suspected or dates from before our disk was lost. */
  refute(incarnation: number): void {
    this.#ownClaims.refute(incarnation)
  }

  /**
   * Removes a member permanently, by a signed notice or, with roles, in the ledger. Resolves when that is durable.
   * Throws MEMBER_UNKNOWN, FORGET_SELF.
   */
  async forget(peer: PeerId): Promise<void> {
    const { signer, table, admissions } = this.#deps
    if (peer === signer.self)
      throw new MembersError(
        'FORGET_SELF',
        advise`a member cannot forget itself: ${memberAdvice.leaveOrForgetElsewhere}`,
      )
    if (this.isForgotten(peer)) return

    const isKnown = this.#entries.has(peer) || admissions?.standingOf(peer)
    if (!isKnown)
      throw new MembersError('MEMBER_UNKNOWN', advise`${peer} is not a member of this cluster; ${memberAdvice.list}`)

    if (admissions?.hasRoles) return await admissions.assign(peer, 'forgotten')

    const notice = signNotice(signer, peer)
    await table.write([{ put: entryPrefix + peer, value: notice.bytes }])
    this.#merge([notice], undefined)

    // Store the notice again, since a concurrent save of the peer's claim may have overwritten it.
    this.#saver.add(notice)
    await this.save()
  }

  /** Writes the unsaved entries. If that fails, the next save retries them. */
  save(): Promise<void> {
    return this.#saver.save()
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error('this peer is stopping'))
    await this.#ownClaims.settled()
    await this.save()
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

  /** Records that a machine with this peer's identity has answered at `place`. */
  noteDuplicate(place: string): void {
    this.#ownClaims.noteDuplicate(place)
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

/** The claims in a table, for use while no peer runs. Their signatures are not checked again. */
export function storedClaims(table: Table): Claim[] {
  const claims: Claim[] = []
  for (const [, bytes] of table.range({ from: entryPrefix, to: `${entryPrefix}~` })) {
    try {
      const entry = decodeEntry(bytes)
      if (entry.kind === 'claim') claims.push(entry.claim)
    } catch {
      // `MemberList.load` reports a damaged entry at the next start.
    }
  }
  return claims
}
