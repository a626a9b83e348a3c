// The durable list of members, with the claim that this peer makes of itself. Own claims are durable before anybody hears of
// them, so that an incarnation is never used twice; what others say is written later, since it can be heard again. The list
// sends nothing: it tells its listeners what is new.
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
import { times } from '../../core/times.ts'
import { type ClaimEntry, decodeEntry, type Entry, idOf, isGenuine, signClaim, signNotice } from './claim.ts'
import { Duplicates, outbidBy } from './duplicates.ts'
import { MembersError } from './errors.ts'
import { changesView, claimsOf, digestOf, type EntryMap, isNews, merge, viewOf } from './merge.ts'
import { sentenceOfTrouble, usedTwice } from './problems.ts'

/** What the ledger says about members once roles are in use. It then overrides the list. */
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

/** What a member may change of its claim. */
export type ClaimFields = Pick<Claim, 'state' | 'zone' | 'capacity' | 'addresses' | 'presence'>

/** `by` is the peer that told us; undefined for what this peer made or kept itself. */
export type OnNews = (news: { entries: Entry[]; by: PeerId | undefined; view: boolean }) => void

const prefix = 'entry/'

export class MemberList {
  readonly #deps: MemberListDeps
  readonly #stop = new AbortController()
  #fields: ClaimFields
  #entries: EntryMap = new Map()
  #claims: readonly ClaimEntry[] | undefined
  #ids: Set<string> | undefined
  #view: View | undefined
  #digest: Uint8Array | undefined
  #onNews: OnNews = () => {}
  readonly #unsaved = new Map<PeerId, Entry>()
  #saving: Promise<void> | undefined
  readonly #claimTurns = new Turns()
  #isFull = false
  #refutedMs = Number.NEGATIVE_INFINITY
  readonly #duplicates = new Duplicates()
  #outbidding = 0
  #onDuplicate = () => {}

  constructor(deps: MemberListDeps, fields: ClaimFields) {
    this.#deps = deps
    this.#fields = fields
  }

  /** Reads what was kept. Entries that are damaged are dropped: others have them. */
  load(): void {
    const { table, log } = this.#deps
    const entries: Entry[] = []
    for (const [key, bytes] of table.range({ from: prefix, to: `${prefix}~` })) {
      try {
        entries.push(this.#genuine(decodeEntry(bytes)))
      } catch (error) {
        log.warn(`what was kept of member ${key.slice(prefix.length)} is damaged: ${sentenceOf(error)}`)
      }
    }
    this.#ids = undefined
    this.#hold(merge(this.#entries, entries).map, { view: true })
  }

  /** `onDuplicate` is called when a copy of this peer is found to run. */
  listen(onNews: OnNews, onDuplicate: () => void): void {
    this.#onNews = onNews
    this.#onDuplicate = onDuplicate
  }

  /** Where a copy of this peer runs; undefined if none is known. */
  get duplicate(): string | undefined {
    return this.#duplicates.duplicate(this.#deps.clock.monotonicMs())
  }

  get entries(): EntryMap {
    return this.#entries
  }

  /** The same object until it changes. */
  get view(): View {
    this.#view ??= viewOf(this.#admitted())
    return this.#view
  }

  /** Of all entries. */
  get ids(): ReadonlySet<string> {
    this.#ids ??= new Set([...this.#entries.values()].map(({ id }) => id))
    return this.#ids
  }

  get digest(): Uint8Array {
    this.#digest ??= digestOf(this.#entries)
    return this.#digest
  }

  /** What this peer claims of itself; undefined before its first claim, and when it was forgotten. */
  get own(): Claim | undefined {
    return this.claimOf(this.#deps.signer.self)
  }

  claimOf(peer: PeerId): Claim | undefined {
    const entry = this.#entries.get(peer)
    return entry?.kind === 'claim' && this.isAdmitted(peer) ? entry.claim : undefined
  }

  /** Undefined unless this peer's own entry says that it was forgotten. */
  get forgottenBy(): PeerId | undefined {
    const entry = this.entries.get(this.#deps.signer.self)
    return entry?.kind === 'forgotten' ? entry.author : undefined
  }

  isForgotten(peer: PeerId): boolean {
    return this.#entries.get(peer)?.kind === 'forgotten' || this.#deps.admissions?.standingOf(peer) === 'forgotten'
  }

  /** False for a peer whose claim does not count. This peer's own does until it is forgotten, so that it can be admitted again. */
  isAdmitted(peer: PeerId): boolean {
    const { admissions, signer } = this.#deps
    if (!admissions?.hasRoles) return true
    return peer === signer.self ? !this.isForgotten(peer) : admissions.roleOf(peer) !== undefined
  }

  /** To be called when the ledger has changed. True if the view has. */
  readmit(): boolean {
    const before = this.view
    this.#hold(this.#entries, { view: true })
    if (viewKey(this.view) === viewKey(before)) this.#view = before
    return this.view !== before
  }

  #admitted(): EntryMap {
    if (!this.#deps.admissions?.hasRoles) return this.#entries
    return new Map([...this.#entries].filter(([peer]) => this.isAdmitted(peer)))
  }

  /** With roles, members are forgotten in the ledger. Only the notices of admins from before that still travel. */
  #isAllowed({ kind, peer, author }: Entry): boolean {
    const { admissions } = this.#deps
    if (!admissions?.hasRoles) return true
    if (kind === 'claim') return admissions.standingOf(peer) !== undefined
    return admissions.roleOf(peer) === undefined && admissions.wasAdmin(author, 0)
  }

  /** Sorted by PeerId; the same object until the list changes. */
  claims(): readonly ClaimEntry[] {
    this.#claims ??= claimsOf(this.#admitted())
    return this.#claims
  }

  /** Takes genuine entries that are news, and tells which. What is garbled or forged is dropped. */
  learn(encoded: Iterable<Uint8Array>, by?: PeerId): Entry[] {
    const entries: Entry[] = []
    for (const bytes of encoded) {
      // Most of what is heard is known word for word.
      if (this.ids.has(idOf(bytes))) continue
      try {
        const entry = decodeEntry(bytes)
        // A signature costs a hundred times what the comparison does.
        if (!isNews(this.#entries, entry)) {
          if (!this.#entries.has(entry.peer)) this.#noRoom(entry)
          continue
        }
        if (!this.#isAllowed(entry)) continue
        this.#genuine(entry)
        if (entry.kind === 'claim' && entry.peer === this.#deps.signer.self) this.#meetPast(entry.claim)
        else entries.push(entry)
      } catch (error) {
        this.#deps.log.debug(sentenceOf(error))
      }
    }
    if (entries.length === 0) return entries
    const news = this.#take(entries, by)
    for (const entry of news) this.#unsaved.set(entry.peer, entry)
    if (news.length > 0) void this.save()
    return news
  }

  /** Makes a new claim with what has changed; resolves when it is durable and told. Throws NOT_JOINED if forgotten. */
  claim(change: Partial<ClaimFields>): Promise<void> {
    return this.#claimTurns.run(() => this.#claimNow(change, 0))
  }

  /** Claims a higher incarnation than this one, which was doubted, or is ours from before our disk was lost. */
  refute(incarnation: number): void {
    this.#claimTurns.run(() => this.#refuteNow(incarnation)).catch((error) => this.#failed(error))
  }

  /** Signs that a member is forgotten, for ever; resolves when that is durable. Throws MEMBER_UNKNOWN, FORGET_SELF. */
  async forget(peer: PeerId): Promise<void> {
    const { signer, table } = this.#deps
    if (peer === signer.self)
      throw new MembersError('FORGET_SELF', 'a member cannot forget itself: leave the cluster, or forget it elsewhere')
    if (this.isForgotten(peer)) return
    if (!this.#entries.has(peer) && !this.#deps.admissions?.standingOf(peer))
      throw new MembersError('MEMBER_UNKNOWN', `${peer} is no member of this cluster; 'members' lists them`)
    if (this.#deps.admissions?.hasRoles) return await this.#deps.admissions.assign(peer, 'forgotten')
    const notice = signNotice(signer, peer)
    await table.write([{ put: prefix + peer, value: notice.bytes }])
    this.#take([notice], undefined)
    // What it said of itself meanwhile may have been written after that.
    this.#unsaved.set(peer, notice)
    await this.save()
  }

  /** Writes what is not durable yet; what fails is tried again with the next news. */
  save(): Promise<void> {
    this.#saving ??= this.#saveAll().finally(() => {
      this.#saving = undefined
    })
    return this.#saving
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error('this peer stops'))
    await this.#claimTurns.run(async () => {})
    await this.save()
  }

  async #saveAll(): Promise<void> {
    // News that come in meanwhile are written together.
    await Promise.resolve()
    while (this.#unsaved.size > 0) {
      const batch = [...this.#unsaved.values()]
      this.#unsaved.clear()
      try {
        await this.#deps.table.write(batch.map(({ peer, bytes }) => ({ put: prefix + peer, value: bytes })))
      } catch (error) {
        for (const entry of batch) if (!this.#unsaved.has(entry.peer)) this.#unsaved.set(entry.peer, entry)
        this.#failed(error)
        return
      }
    }
  }

  async #refuteNow(incarnation: number): Promise<void> {
    const { clock } = this.#deps
    const { own } = this
    if (!own || own.incarnation > incarnation) return
    const waitMs = this.#refutedMs + times.refuteEveryMs - clock.monotonicMs()
    if (waitMs > 0) await sleep(clock, waitMs, this.#stop.signal)
    await this.#claimNow({}, incarnation)
    this.#refutedMs = clock.monotonicMs()
  }

  async #claimNow(change: Partial<ClaimFields>, above: number): Promise<void> {
    const { signer, table } = this.#deps
    const { self } = signer
    if (this.isForgotten(self)) throw new MembersError('NOT_JOINED', 'this peer was forgotten by its cluster')
    const fields = { ...this.#fields, ...change }
    const incarnation = Math.max(this.own?.incarnation ?? 0, above) + 1
    const entry = signClaim(signer, { peer: self, incarnation, ...fields, knowsPresence: true })
    await table.write([{ put: prefix + self, value: entry.bytes }])
    this.#fields = fields
    this.#take([entry], undefined)
  }

  #take(entries: Entry[], by: PeerId | undefined): Entry[] {
    const { map, news } = merge(this.#entries, entries)
    if (news.length === 0) return news
    const view = news.some((entry) => changesView(this.#entries.get(entry.peer), entry))
    for (const { id, peer } of news) {
      this.#ids?.delete(this.#entries.get(peer)?.id ?? '')
      this.#ids?.add(id)
    }
    this.#hold(map, { view })
    this.#onNews({ entries: news, by, view })
    return news
  }

  #hold(map: EntryMap, { view }: { view: boolean }): void {
    this.#entries = map
    this.#claims = undefined
    this.#digest = undefined
    if (view) this.#view = undefined
  }

  #genuine(entry: Entry): Entry {
    if (isGenuine(this.#deps.signer, entry)) return entry
    throw new MembersError('CLAIM_INVALID', `what somebody said of ${entry.peer} was not signed by ${entry.author}`)
  }

  /** Others have a claim of ours that we have not: our disk was lost, or restored, or is in use twice. */
  #meetPast(claim: Claim): void {
    const { clock, log } = this.#deps
    // One that is being outbid already may be heard again meanwhile.
    if (claim.incarnation <= this.#outbidding) return
    const { claims, isNews } = this.#duplicates.met(claim, clock.monotonicMs())
    if (isNews) this.#tellDuplicate()
    if (!claims) return
    log.info(`this peer has been a member before, as incarnation ${claim.incarnation}: it goes on above that`)
    this.#outbidding = claim.incarnation + outbidBy
    this.refute(this.#outbidding)
  }

  /** A copy of this peer has answered at this place. */
  meetCopy(place: string): void {
    if (this.#duplicates.seen(place, this.#deps.clock.monotonicMs())) this.#tellDuplicate()
  }

  #tellDuplicate(): void {
    this.#deps.log.warn(sentenceOfTrouble(usedTwice(this.duplicate!)))
    this.#onDuplicate()
  }

  #noRoom({ peer }: Entry): void {
    const { log } = this.#deps
    // Said once: it is heard again and again.
    if (!this.#isFull) log.warn(`this cluster has as many members as it can: ${peer} is not taken in; forget lost ones`)
    this.#isFull = true
  }

  #failed(error: unknown): void {
    if (!this.#stop.signal.aborted) this.#deps.log.warn(`the list of members was not written: ${sentenceOf(error)}`)
  }
}

/** Addresses as they are claimed: without the `/p2p/…` tail, the same for the same set, those of this machine alone last. */
export function claimedAddresses(addresses: string[]): string[] {
  const bare = addresses.map(withoutPeerId)
  const fit = [...new Set(bare)].filter((address) => address.length <= limits.addressCharactersMax).sort()
  const rank = (one: string): number => (isRendezvous(one) ? 0 : isLoopback(one) ? 2 : 1)
  // The last place is for the mark of presence.
  return fit.sort((a, b) => rank(a) - rank(b)).slice(0, limits.claimAddressesMax - 1)
}
