// The copies on this peer, as durable rows: pins that it holds for the cluster, and its own copies of what was pinned here. A
// row that says `held` is written after every block and the root are durable, and its root is removed before the row is. Whether
// there is room for another pin is decided in room.ts.

import { decode, encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { TurnsByKey } from '../base/turns.ts'
import type { PeerId } from '../core/peer.ts'
import type { Table, TableOperation } from '../core/ports.ts'
import { cidOfKey, decodePin, encodePin, type Pin } from './pin.ts'
import type { Roots } from './types.ts'

/** One pin that this peer holds or is about to. */
export interface HeldPin {
  readonly key: string
  readonly cid: CID
  /** As it was last heard of. */
  pin: Pin
  isHeld: boolean
  /** It has been held: what is left of it may be all there is. */
  wasHeld: boolean
  /** Of all its blocks; does not change once it is held. */
  sizeBytes: number
  /** Not kept over a restart. */
  others: number
  from: readonly PeerId[]
  /** Asked for proof that this peer could not give, and so has it. */
  auditor: PeerId | undefined
  doneBytes: number
  why: string | undefined
  /** `why` is that there is no room for it. */
  isFull: boolean
  /** How often in a row it has found no room yet. */
  waits: number
  failures: number
  /** Monotonic time before which it is not tried again. */
  retryAtMs: number
  /** Monotonic time when every byte of it had been read, or had come. */
  readAtMs: number
  /** Monotonic time when anybody last said that it shall be held; undefined since the start. */
  askedAtMs: number | undefined
}

/** A wish on its way to the records, and what was here before it. */
export interface PendingWish {
  readonly key: string
  readonly id: string
  readonly before: Pin | undefined
  readonly hadRoot: boolean
}

const heldPrefix = 'held/'
const ownPrefix = 'kept/'
const wishPrefix = 'pending/'
const recheckRow = 'doubted'
/** The code point after the slash. */
const after = (prefix: string) => `${prefix.slice(0, -1)}0`

export class Holdings {
  readonly #table: Table
  readonly #roots: Roots
  readonly #held = new Map<string, HeldPin>()
  readonly #own = new Map<string, Pin>()
  /** By id, wishes that the last process was writing when it ended: whether the records have them is not known. */
  readonly #interrupted = new Map<string, PendingWish>()
  /** Keys whose roots are being let go. */
  readonly #goingOut = new Set<string>()
  /** A root that is going can still be seen: whoever needs it anew waits, and adds it again. */
  readonly #rootTurns = new TurnsByKey<string>()
  /** Sums over the pins, each by itself: whole here, to be fetched yet, and of these what was whole before. */
  readonly #bytes = { held: 0, open: 0, broken: 0 }

  private constructor(deps: { table: Table; roots: Roots }) {
    this.#table = deps.table
    this.#roots = deps.roots
    for (const [row, bytes] of this.#table.range({ from: heldPrefix, to: after(heldPrefix) })) {
      const key = row.slice(heldPrefix.length)
      const [pin, isHeld, wasHeld] = decode(bytes) as [Uint8Array, boolean, boolean | undefined]
      const held = newHeld(key, decodePin(pin))
      // Older releases did not write it. A root without a copy of our own has been held.
      held.wasHeld = wasHeld ?? (this.#roots.has(held.cid) && this.#table.get(ownPrefix + key) === undefined)
      // A root that is gone was about to be let go when the process ended.
      this.#take(held, isHeld && this.#roots.has(held.cid))
    }
    for (const [row, bytes] of this.#table.range({ from: ownPrefix, to: after(ownPrefix) }))
      this.#own.set(row.slice(ownPrefix.length), decodePin(bytes))
    for (const [row, bytes] of this.#table.range({ from: wishPrefix, to: after(wishPrefix) })) {
      const [key, pin, hadRoot] = decode(bytes) as [string, Uint8Array | null, boolean]
      const id = row.slice(wishPrefix.length)
      this.#interrupted.set(id, { key, id, before: pin ? decodePin(pin) : undefined, hadRoot })
    }
  }

  /** Reads what the table has. What was about to be kept, or let go, when the process ended is not kept. */
  static async open(deps: { table: Table; roots: Roots }): Promise<Holdings> {
    const holdings = new Holdings(deps)
    const gone = [...holdings.#own.keys()].filter((key) => !deps.roots.has(cidOfKey(key)))
    for (const key of gone) holdings.#own.delete(key)
    await deps.table.write(gone.map((key) => ({ delete: ownPrefix + key })))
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

  get(key: string): HeldPin | undefined {
    return this.#held.get(key)
  }

  /** Takes on a pin, if it is not here yet. Durable when it resolves. */
  async take(key: string, pin: Pin): Promise<HeldPin> {
    const known = this.#held.get(key)
    if (known) {
      // Somebody may know better how large it is. What is held whole is as large as it is.
      if (!known.isHeld) this.#change(known, { sizeBytes: Math.max(known.sizeBytes, pin.sizeBytes) })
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

  /** Every block is durable here. */
  async complete(held: HeldPin): Promise<void> {
    await this.keepRoot(held.key, held.cid)
    if (this.#held.get(held.key) !== held) return await this.#letGoOf(held.key, held.cid)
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

  /** True if what is held was being looked through when the last process ended. */
  get isRechecking(): boolean {
    return this.#table.get(recheckRow) !== undefined
  }

  /** Notes that what is held is to be looked through, or that it has been. */
  async noteRecheck(isRechecking: boolean): Promise<void> {
    await this.#table.write([isRechecking ? { put: recheckRow, value: encode(true) } : { delete: recheckRow }])
  }

  /** What was heard of a pin last is what is told if its record is ever lost. */
  async heard(held: HeldPin, pin: Pin): Promise<void> {
    const isNew = !equals(encodePin(pin), encodePin(held.pin))
    held.pin = pin
    if (isNew) await this.#write(held)
  }

  /** Drops it: nothing of it need stay, unless somebody pinned it here. */
  async release(held: HeldPin): Promise<void> {
    if (this.#held.get(held.key) !== held) return
    this.#drop(held)
    await this.#letGo(held.key, held.cid, {
      prefix: heldPrefix,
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
      const row = pending && encode([key, pending.before ? encodePin(pending.before) : null, pending.hadRoot])
      const more = pending && row ? [{ put: wishPrefix + pending.id, value: row }] : []
      await this.#table.write([{ put: ownPrefix + key, value: encodePin(pin) }, ...more])
    } catch (error) {
      // A wish that failed must not come back from memory.
      if (this.#own.get(key) === pin && before) this.#own.set(key, before)
      else if (this.#own.get(key) === pin) this.#own.delete(key)
      throw error
    }
  }

  /** Wishes of a pin that were being written when the last process ended. */
  interrupted(key: string): readonly PendingWish[] {
    return [...this.#interrupted.values()].filter((pending) => pending.key === key)
  }

  /** A wish has been written. */
  async wishWritten({ id }: PendingWish): Promise<void> {
    this.#interrupted.delete(id)
    await this.#table.write([{ delete: wishPrefix + id }])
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
    if (wishes.size === 0 && !hadRoot) await this.removeOwn(key)
    else if (wishes.size === 0) this.#own.delete(key)
    const rest: TableOperation = wishes.size > 0 ? { put: row, value: encodePin(left) } : { delete: row }
    await this.#table.write([rest, { delete: wishPrefix + id }])
  }

  /** Drops this peer's own copy, unless it is a holder. */
  async removeOwn(key: string): Promise<void> {
    const pin = this.#own.get(key)
    if (!pin) return
    this.#own.delete(key)
    await this.#letGo(key, cidOfKey(key), {
      prefix: ownPrefix,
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
  async #letGo(
    key: string,
    cid: CID,
    { prefix, isBack, takeBack }: { prefix: string; isBack: () => boolean; takeBack: () => void },
  ): Promise<void> {
    this.#goingOut.add(key)
    try {
      await this.#letGoOf(key, cid)
      // The row of what was taken on anew meanwhile is another.
      if (!isBack()) await this.#table.write([{ delete: prefix + key }])
    } catch (error) {
      if (!isBack()) takeBack()
      throw error
    } finally {
      this.#goingOut.delete(key)
    }
  }

  #letGoOf(key: string, cid: CID): Promise<void> {
    return this.#rootTurns.run(key, async () => {
      if (!this.#held.has(key) && !this.#own.has(key)) await this.#roots.remove(cid)
    })
  }

  #take(held: HeldPin, isHeld: boolean): void {
    this.#held.set(held.key, held)
    this.#count(held, 1)
    this.#set(held, isHeld)
  }

  #drop(held: HeldPin): void {
    this.#set(held, false)
    this.#count(held, -1)
    this.#held.delete(held.key)
  }

  #set(held: HeldPin, isHeld: boolean): void {
    this.#change(held, { isHeld, wasHeld: held.wasHeld || isHeld })
  }

  #change(held: HeldPin, change: Partial<HeldPin>): void {
    this.#count(held, -1)
    Object.assign(held, change)
    this.#count(held, 1)
  }

  #count({ isHeld, wasHeld, sizeBytes }: HeldPin, by: 1 | -1): void {
    this.#bytes[isHeld ? 'held' : 'open'] += by * sizeBytes
    if (wasHeld && !isHeld) this.#bytes.broken += by * sizeBytes
  }

  // With the size that it has here: what others say later, true or not, is not believed after a restart either.
  async #write({ key, pin, sizeBytes, isHeld, wasHeld }: HeldPin): Promise<void> {
    const value = encode([encodePin({ ...pin, sizeBytes }), isHeld, wasHeld])
    await this.#table.write([{ put: heldPrefix + key, value }])
  }
}

function newHeld(key: string, pin: Pin): HeldPin {
  return {
    key,
    cid: CID.parse(pin.cid),
    pin,
    isHeld: false,
    wasHeld: false,
    sizeBytes: pin.sizeBytes,
    others: 0,
    from: [],
    auditor: undefined,
    doneBytes: 0,
    why: undefined,
    isFull: false,
    waits: 0,
    failures: 0,
    retryAtMs: 0,
    readAtMs: Number.NEGATIVE_INFINITY,
    askedAtMs: undefined,
  }
}
