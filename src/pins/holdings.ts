// The copies on this peer, as durable rows: pins that it holds for the cluster, and its own copies of what was pinned here. A
// row that says `held` is written after every block and the root are durable, and its root is removed before the row is. Whether
// there is room for another pin is decided in room.ts.

import { encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { TurnsByKey } from '../base/turns.ts'
import type { PeerId } from '../core/peer.ts'
import type { Table, TableOperation } from '../core/ports.ts'
import { type Custody, type Leaving, leavingOf, type Move } from './custody/custody.ts'
import { groupPrefix, isGroupKey } from './group-keys.ts'
import { type HeldPin, newHeld } from './held-pin.ts'
import { countHeld, decodeHeld, encodeHeld, type HeldTotals, type Removal } from './held-rows.ts'
import { after, type HoldingsDeps, heldPrefix, ownPrefix, partialSuffix, recheckRow } from './holdings-layout.ts'
import type { Locks } from './locks/locks.ts'
import { deletePendingWish, type PendingWish, pendingWishes, putPendingWish } from './pending-wish.ts'
import { cidOfKey, decodePin, encodePin, mergePins, type Pin, pinPrefix } from './pin.ts'
import type { NamedRoots, Roots } from './ports.ts'

export class Holdings {
  readonly #named: NamedRoots
  readonly #self: PeerId
  readonly #custody: Custody | undefined
  readonly #locks: Locks | undefined
  readonly #table: Table
  readonly #roots: Roots
  readonly #held = new Map<string, HeldPin>()
  readonly #groups = new Set<HeldPin>()
  readonly #own = new Map<string, Pin>()
  /** By id, wishes that the last process was writing when it ended: whether the records have them is not known. */
  readonly #interrupted = new Map<string, PendingWish>()
  /** Keys whose roots are being let go. */
  readonly #goingOut = new Set<string>()
  /** A root that is going can still be seen: whoever needs it anew waits, and adds it again. */
  readonly #rootTurns = new TurnsByKey<string>()
  readonly #bytes: HeldTotals = { held: 0, open: 0, broken: 0 }

  private constructor(deps: HoldingsDeps) {
    this.#table = deps.table
    this.#roots = deps.roots
    this.#named = deps.named
    this.#self = deps.self
    this.#custody = deps.custody
    this.#locks = deps.locks
    for (const [row, bytes] of this.#table.range({ from: heldPrefix, to: after(heldPrefix) })) {
      const key = row.slice(heldPrefix.length)
      const held = decodeHeld(deps, key, bytes, this.#table.get(ownPrefix + key) !== undefined)
      this.#take(held, held.isHeld)
    }
    for (const [row, bytes] of this.#table.range({ from: ownPrefix, to: after(ownPrefix) }))
      this.#own.set(row.slice(ownPrefix.length), decodePin(bytes))
    for (const pending of pendingWishes(this.#table)) this.#interrupted.set(pending.id, pending)
  }

  /** Reads what the table has. What was about to be kept, or let go, when the process ended is not kept. */
  static async open(deps: HoldingsDeps): Promise<Holdings> {
    const holdings = new Holdings(deps)
    const gone = [...holdings.#own.keys()].filter((key) => !deps.roots.has(cidOfKey(key)))
    for (const key of gone) holdings.#own.delete(key)
    await deps.table.write(gone.map((key) => ({ delete: ownPrefix + key })))
    // Left over from a cluster that this peer has left.
    for (const name of [...deps.named.names(groupPrefix), ...deps.named.names(pinPrefix)])
      if (!holdings.#held.has(name.replace(partialSuffix, ''))) await deps.named.keep(name, undefined)
    for (const pending of [...holdings.#interrupted.values()])
      if (!holdings.ownPin(pending.key)) await holdings.wishWritten(pending)
    return holdings
  }

  /** Bytes of what is held whole, as if no block were in two pins. */
  get heldBytes(): number {
    return this.#bytes.held
  }

  /** Bytes of what is to be fetched yet, each pin by itself. */
  get openBytes(): number {
    return this.#bytes.open
  }

  /** Bytes of what has been held and is not whole any more. */
  get brokenBytes(): number {
    return this.#bytes.broken
  }

  get size(): number {
    return this.#held.size
  }

  all(): Iterable<HeldPin> {
    return this.#held.values()
  }

  groups(): Iterable<HeldPin> {
    return this.#groups
  }

  get(key: string): HeldPin | undefined {
    return this.#held.get(key)
  }

  /** Takes on a pin, if it is not here yet. Durable when it resolves. */
  async take(key: string, pin: Pin): Promise<HeldPin> {
    const known = this.#held.get(key)
    if (known) {
      // Somebody may know better how large it is. What is held whole is as large as it is.
      if (!known.isHeld && !pin.group) this.#change(known, { sizeBytes: Math.max(known.sizeBytes, pin.sizeBytes) })
      return known
    }
    const held = newHeld(key, pin)
    this.#take(held, false)
    try {
      await this.#write(held)
    } catch (error) {
      this.#drop(held)
      throw error
    }
    return held
  }

  /** The roots that keep what this peer has of it. */
  rootsOf({ key, cid, pin, wasHeld }: HeldPin): CID[] {
    if (!pin.group && wasHeld) return [cid]
    return [key, key + partialSuffix].flatMap((name) => this.#named.kept(name) ?? [])
  }

  /**
   * Keeps what has come of a copy that cannot be completed now: some of it may exist nowhere else. `alone`: of the last
   * complete revision only the manifest is kept. False if this root is kept already.
   */
  keepPartial(held: HeldPin, root: CID, { alone = false } = {}): Promise<boolean> {
    return this.#rootTurns.run(held.key, async () => {
      const [name, complete] = [held.key + partialSuffix, this.#named.kept(held.key)]
      if (this.#held.get(held.key) !== held) return false
      const isNew = !this.#named.kept(name)?.equals(root)
      if (isNew) await this.#named.keep(name, root)
      if (alone && complete) await this.#replaceRoot(held, root, complete, { metadataOnly: true })
      return isNew
    })
  }

  /** If so, blocks of the last complete revision may have been collected. */
  hasPartial({ key }: Pick<HeldPin, 'key'>): boolean {
    return this.#named.kept(key + partialSuffix) !== undefined
  }

  /** Every block below `root` is durable here. A group may have a newer manifest by now. */
  async complete(held: HeldPin, root = held.cid, pin = held.pin): Promise<void> {
    const { key } = held
    if (held.pin.group)
      await this.#rootTurns.run(key, () => this.#replaceRoot(held, root, root, { drops: key + partialSuffix }))
    else await this.keepRoot(key, root).then(() => this.#dropPartial(key))
    if (held.pin.group?.locks) await this.#lock(held, root.equals(held.cid) ? held.pin : pin)
    if (this.#custody?.tracks(key)) await this.#custody.observe(key, pin, { isComplete: true })
    if (this.#held.get(key) !== held) return await this.#letGoOf(key, root, leavingOf(held))
    if (held.pin.group) this.#change(held, { verified: root, wasHeld: true })
    if (!root.equals(held.cid)) return
    this.#set(held, true)
    Object.assign(held, { doneBytes: held.sizeBytes, why: undefined, failures: 0 })
    await this.#write(held)
  }

  /** Something is missing here: it is not held until it has been completed again. */
  async incomplete(held: HeldPin): Promise<void> {
    if (!held.isHeld || this.#held.get(held.key) !== held) return
    this.#set(held, false)
    held.doneBytes = 0
    await this.#write(held)
  }

  /** Every block of a group is to be read again. */
  unverify(held: HeldPin): void {
    if (this.#held.get(held.key) === held) this.#change(held, { verified: undefined })
  }

  /** True if what is held was being looked through when the last process ended. */
  get isRechecking(): boolean {
    return this.#table.get(recheckRow) !== undefined
  }

  /** Notes that what is held is to be looked through, or that it has been. */
  async noteRecheck(isRechecking: boolean): Promise<void> {
    await this.#table.write([isRechecking ? { put: recheckRow, value: encode(true) } : { delete: recheckRow }])
  }

  /** What was heard of a pin last is what is told if its record is ever lost. */
  async heard(held: HeldPin, told: Pin): Promise<void> {
    const pin = told.group ? { ...mergePins(held.pin, told), holders: told.holders } : told
    const isNew = !equals(encodePin({ ...pin, proven: undefined }), encodePin({ ...held.pin, proven: undefined }))
    const isRevised = pin.group !== undefined && pin.cid !== held.pin.cid
    this.#change(held, { pin, isPreferred: this.#isPreferred(pin) })
    if (isRevised) {
      const { sizeBytes } = pin
      this.#change(held, {
        cid: CID.parse(pin.cid),
        sizeBytes,
        isHeld: false,
        doneBytes: Math.min(held.doneBytes, sizeBytes),
      })
      Object.assign(held, { failures: 0, retryAtMs: 0, why: held.isFull ? held.why : undefined })
    }
    if (pin.group?.locks) await this.#lock(held, pin)
    if (this.#custody?.tracks(held.key)) await this.#custody.observe(held.key, pin)
    // Until the new revision is complete, the row describes the last one.
    if (isNew && (held.isHeld || !held.verified)) await this.#write(held)
  }

  /** Drops it: nothing of it need stay, unless somebody pinned it here. */
  async release(held: HeldPin, move?: Move): Promise<void> {
    if (this.#held.get(held.key) !== held) return
    this.#drop(held)
    await this.#letGo(held.key, held.cid, {
      prefix: heldPrefix,
      leaving: leavingOf(held, move),
      isBack: () => this.#held.has(held.key),
      takeBack: () => this.#take(held, false),
    })
  }

  /** A pin of which this peer has a copy of its own, as it was when it was pinned here. */
  ownPin(key: string): Pin | undefined {
    return this.#own.get(key)
  }

  ownKeys(): string[] {
    return [...this.#own.keys()]
  }

  /** True for a root that stays. */
  hasRoot(key: string, cid: CID): boolean {
    return this.#roots.has(cid) && !this.#goingOut.has(key)
  }

  /** For a pin that is noted here already. Durable when it resolves. */
  keepRoot(key: string, cid: CID): Promise<void> {
    return this.#rootTurns.run(key, async () => {
      if (!this.#roots.has(cid)) await this.#roots.add(cid)
    })
  }

  /** Durable when it resolves; the root is kept next. `pending`: the records may not have the wish yet. */
  async addOwn(key: string, pin: Pin, pending?: PendingWish): Promise<void> {
    const before = this.#own.get(key)
    this.#own.set(key, pin)
    try {
      const more = pending ? [putPendingWish(pending)] : []
      await this.#table.write([{ put: ownPrefix + key, value: encodePin(pin) }, ...more])
      if (this.#custody?.tracks(key)) await this.#custody.observe(key, pin)
    } catch (error) {
      // A wish that failed must not come back from memory.
      if (this.#own.get(key) === pin && before) this.#own.set(key, before)
      else if (this.#own.get(key) === pin) this.#own.delete(key)
      throw error
    }
  }

  /** Copies from the record of an own copy how it is placed. */
  async notePlacement(key: string, { set, isBalanced }: Pin): Promise<void> {
    const own = this.#own.get(key)
    if (!own) return
    // Only the set must outlive the process.
    if (own.set?.id !== set?.id) await this.addOwn(key, { ...own, set, isBalanced })
    else if (own.isBalanced !== isBalanced) this.#own.set(key, { ...own, isBalanced })
  }

  /** Wishes of a pin that were being written when the last process ended. */
  interrupted(key: string): readonly PendingWish[] {
    return [...this.#interrupted.values()].filter((pending) => pending.key === key)
  }

  /** A wish has been written. */
  async wishWritten({ id }: PendingWish): Promise<void> {
    this.#interrupted.delete(id)
    await this.#table.write([deletePendingWish(id)])
  }

  /** Takes back a wish that could not be written to the records: what was here before stays, and nothing more. */
  async withdraw({ key, id, before, hadRoot }: PendingWish): Promise<void> {
    this.#interrupted.delete(id)
    const now = this.#own.get(key)
    if (!now) return
    const wishes = new Map([...(before?.wishes ?? []), ...now.wishes].map((wish) => [wish.id, wish]))
    wishes.delete(id)
    const left = { ...now, wishes: [...wishes.values()] }
    // In memory whatever the disk says: a full one is often why it failed. What nobody wishes for is let go of later then.
    this.#own.set(key, left)
    const row = ownPrefix + key
    if (wishes.size === 0 && !hadRoot) await this.removeOwn(key, { isVoluntary: true })
    else if (wishes.size === 0) this.#own.delete(key)
    const rest: TableOperation = wishes.size > 0 ? { put: row, value: encodePin(left) } : { delete: row }
    await this.#table.write([rest, deletePendingWish(id)])
  }

  /** Drops this peer's own copy, unless it is a holder. `isVoluntary`: this machine's user asked for that, and not a record. */
  async removeOwn(key: string, { isVoluntary = false } = {}): Promise<void> {
    const pin = this.#own.get(key)
    if (!pin) return
    this.#own.delete(key)
    await this.#letGo(key, cidOfKey(key), {
      prefix: ownPrefix,
      leaving: isVoluntary ? undefined : { pin, isHeld: false },
      isBack: () => this.#own.has(key),
      takeBack: () => this.#own.set(key, pin),
    })
  }

  /** Roots without a record, as an import without a running peer leaves them. */
  *unregistered(keyOf: (cid: CID) => string): Iterable<CID> {
    for (const cid of this.#roots.list()) {
      const key = keyOf(cid)
      if (!this.#own.has(key) && !this.#held.has(key) && !this.#goingOut.has(key)) yield cid
    }
  }

  // A root that stays because the disk refused, and of which nobody here knew why, would be taken for a new pin.
  async #letGo(key: string, cid: CID, { prefix, leaving, isBack, takeBack }: Removal): Promise<void> {
    this.#goingOut.add(key)
    try {
      await this.#letGoOf(key, cid, leaving)
      // The row of what was taken on anew meanwhile is another.
      if (!isBack()) await this.#table.write([{ delete: prefix + key }])
    } catch (error) {
      if (!isBack()) takeBack()
      throw error
    } finally {
      this.#goingOut.delete(key)
    }
  }

  #letGoOf(key: string, cid: CID, leaving: Leaving | undefined): Promise<void> {
    return this.#rootTurns.run(key, async () => {
      if (this.#held.has(key)) return
      await this.#dropPartial(key)
      const isNeeded = (): boolean => this.#held.has(key) || this.#own.has(key)
      if (leaving && !isNeeded() && this.#custody?.tracks(key)) {
        const root = isGroupKey(key) ? this.#named.kept(key) : this.#roots.has(cid) && cid
        if (root) await this.#custody.beforeDrop({ ...leaving, key, root }, leaving.move)
      }
      if (isNeeded()) return
      await (isGroupKey(key) ? this.#named.keep(key, undefined) : this.#roots.remove(cid))
    })
  }

  /** Keeps `root` under the key of a group that is on its way to the manifest `next`. */
  #replaceRoot(held: HeldPin, next: CID, root: CID, how: Parameters<NamedRoots['keep']>[2]): Promise<void> {
    const { key } = held
    const keep = (): Promise<void> => this.#named.keep(key, root, how)
    const before = this.#custody?.isActive && this.#named.kept(key)
    return before ? this.#custody!.beforeReplace({ ...leavingOf(held), key, root: before }, next).then(keep) : keep()
  }

  /** Applies a record's locks to the last complete manifest. */
  #lock({ key, isPreferred }: HeldPin, pin: Pin): Promise<void> {
    return this.#rootTurns.run(key, async () => {
      const root = this.#named.kept(key)
      if (root) await this.#locks?.keep({ key, pin, root, isHeld: !isPreferred })
    })
  }

  async #dropPartial(key: string): Promise<void> {
    if (this.hasPartial({ key })) await this.#named.keep(key + partialSuffix, undefined)
  }

  #isPreferred({ group }: Pin): boolean {
    return group?.placement.preferred.includes(this.#self) === true
  }

  #take(held: HeldPin, isHeld: boolean): void {
    held.isPreferred = this.#isPreferred(held.pin)
    this.#held.set(held.key, held)
    if (held.pin.group) this.#groups.add(held)
    countHeld(this.#bytes, held, 1)
    this.#set(held, isHeld)
  }

  #drop(held: HeldPin): void {
    this.#set(held, false)
    countHeld(this.#bytes, held, -1)
    this.#held.delete(held.key)
    this.#groups.delete(held)
  }

  #set(held: HeldPin, isHeld: boolean): void {
    this.#change(held, { isHeld, wasHeld: held.wasHeld || isHeld })
  }

  #change(held: HeldPin, change: Partial<HeldPin>): void {
    countHeld(this.#bytes, held, -1)
    Object.assign(held, change)
    countHeld(this.#bytes, held, 1)
  }

  async #write(held: HeldPin): Promise<void> {
    await this.#table.write([{ put: heldPrefix + held.key, value: encodeHeld(held) }])
  }
}
