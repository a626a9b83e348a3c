// GC roots: the roots that must stay. A pin is found by codec and multihash, so that both versions of a CID name the same one;
// the codec counts, because what hangs below a node does not hang below the same bytes as a leaf. It remembers the CID as
// it was given.
//
// Besides, other components keep one root each under a name of their own, and replace it with one write. Those are no pins.
import { CID } from 'multiformats/cid'
import type { Clock } from '../base/clock.ts'
import { readVarint, varintBytes } from '../base/frames.ts'
import type { Catalog } from './catalog.ts'

export interface Pin {
  cid: CID
  /** True: everything below too. False: this one block. */
  recursive: boolean
  /** Raw blocks below it are not kept. */
  metadataOnly?: true
  /** Wall time, milliseconds since 1970. */
  addedMs: number
}

/** A pin or a named root, as garbage collection sees it. */
export interface Root extends Omit<Pin, 'addedMs'> {
  /** A named root may be incomplete because blocks were never fetched. A pin was complete when it was made. */
  isNamed: boolean
}

export interface KeepOptions {
  drops?: string
  /** Keeps only the blocks that can have links, and none of the raw blocks that hold file data. */
  metadataOnly?: boolean
}

export class GcRoots {
  readonly #catalog: Catalog
  readonly #clock: Clock
  /** Pins removed since the store was opened. */
  removed = 0
  /** Named roots replaced or removed since the store was opened. */
  replaced = 0
  /** By name, what is kept there since `takeLate` was last called. */
  readonly #late = new Map<string, Root>()

  constructor(deps: { catalog: Catalog; clock: Clock }) {
    this.#catalog = deps.catalog
    this.#clock = deps.clock
  }

  /** Durable when it resolves. The blocks must be held by a lease until then. */
  async add(cid: CID, { recursive }: { recursive: boolean }): Promise<void> {
    const value = bytesOf(cid, recursive, this.#clock.nowMs())
    await this.#catalog.change(() => void this.#catalog.pins.put(keyOf(cid), value))
  }

  /** False if it was not pinned. Durable when it resolves. */
  async remove(cid: CID): Promise<boolean> {
    const key = keyOf(cid)
    if (!this.#catalog.pins.doesExist(key)) return false
    await this.#catalog.change(() => void this.#catalog.pins.remove(key))
    this.removed++
    return true
  }

  get(cid: CID): Pin | undefined {
    const value = this.#catalog.pins.get(keyOf(cid))
    return value && parsePin(value)
  }

  get count(): number {
    return this.#catalog.pins.getCount() - Array.from(this.#catalog.pins.getRange({ end: firstPin })).length
  }

  /** In the order of codec and multihash. Safe while pins come and go. */
  *list(): Generator<Pin> {
    for (const { value } of this.#catalog.pins.getRange({ start: firstPin, snapshot: false })) yield parsePin(value)
  }

  /** Pins, and what is kept under a name. */
  *all(): Generator<Root> {
    for (const { key, value } of this.#catalog.pins.getRange({ snapshot: false }))
      yield { ...parsePin(value), isNamed: key[0] === 0 }
  }

  /**
   * Keeps a root with all below under a name, in place of the one before; undefined: none. As durable and leased as with `add`.
   * `drops`: what is kept under this name is let go at the same time.
   */
  async keep(name: string, cid: CID | undefined, { drops, metadataOnly = false }: KeepOptions = {}): Promise<void> {
    const { pins } = this.#catalog
    const key = keyOfName(name)
    const gone = [key, ...(drops === undefined ? [] : [keyOfName(drops)])].filter((key) => pins.doesExist(key))
    if (cid) this.#late.set(name, { cid, recursive: true, isNamed: true, ...(metadataOnly && { metadataOnly }) })
    else this.#late.delete(name)
    await this.#catalog.change(() => {
      for (const old of gone) void pins.remove(old)
      if (cid) void pins.put(key, bytesOf(cid, true, this.#clock.nowMs(), metadataOnly))
    })
    if (gone.length > 0) this.replaced++
  }

  /** What was kept under a name since the last call. One root may go from name to name, past whoever goes through `all` meanwhile. */
  takeLate(): Root[] {
    const late = [...this.#late.values()]
    this.#late.clear()
    return late
  }

  /** The names that begin with a prefix. */
  names(prefix: string): string[] {
    const range = { start: keyOfName(prefix), end: Buffer.concat([keyOfName(prefix), Uint8Array.of(0xff)]) }
    return Array.from(this.#catalog.pins.getRange(range), ({ key }) => Buffer.from(key).toString('utf8', 1))
  }

  kept(name: string): CID | undefined {
    const value = this.#catalog.pins.get(keyOfName(name))
    return value && parsePin(value).cid
  }
}

/** CIDs begin with their version: names come before all of them. */
const firstPin = Uint8Array.of(1)

function keyOfName(name: string): Uint8Array {
  return Buffer.concat([Uint8Array.of(0), Buffer.from(name)])
}

function bytesOf(cid: CID, recursive: boolean, addedMs: number, metadataOnly = false): Uint8Array {
  return Buffer.concat([varintBytes(metadataOnly ? 2 : recursive ? 1 : 0), varintBytes(addedMs), cid.bytes])
}

function keyOf(cid: CID): Uint8Array {
  return CID.createV1(cid.code, cid.multihash).bytes
}

function parsePin(value: Uint8Array): Pin {
  const { value: recursive, next } = readVarint(value, 0)
  const { value: addedMs, next: at } = readVarint(value, next)
  // A copy: the database may reuse the memory that it lends.
  return {
    cid: CID.decode(new Uint8Array(value.subarray(at))),
    recursive: recursive > 0,
    addedMs,
    ...(recursive === 2 && { metadataOnly: true }),
  }
}
