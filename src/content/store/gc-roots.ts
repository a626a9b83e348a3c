// GC roots: the roots that must stay. A pin is found by codec and multihash, so that both versions of a CID name the same one;
// the codec counts, because what hangs below a node does not hang below the same bytes as a leaf. It remembers the CID as
// it was given.
//
// Besides, other components keep one root each under a name of their own. Those are no pins. `change` is the gate that every
// release or replacement passes; src/core/roots.ts has its rules.
import { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import { CopyLog, releaseOf } from '../../core/copy-log.ts'
import { type Guard, isPermitted, NamedRoots, type Reason, type RootEdit, type RootsChange } from '../../core/roots.ts'
import type { Catalog } from './catalog.ts'
import { StoreError } from './errors.ts'
import { CatalogTable } from './table.ts'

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

export class GcRoots extends NamedRoots {
  readonly log: CopyLog
  readonly #catalog: Catalog
  readonly #clock: Clock
  /** Pins removed since the store was opened. */
  removed = 0
  /** Named roots replaced or removed since the store was opened. */
  replaced = 0
  /** By name, what is kept there since `takeLate` was last called. */
  readonly #late = new Map<string, Root>()
  readonly #guards = new Set<Guard>()

  constructor(deps: { catalog: Catalog; clock: Clock }) {
    super()
    this.#catalog = deps.catalog
    this.#clock = deps.clock
    this.log = new CopyLog(new CatalogTable(deps.catalog, 'copy-log'), deps.clock)
  }

  /** Durable when it resolves. The blocks must be held by a lease until then. */
  async add(cid: CID, { recursive }: { recursive: boolean }): Promise<void> {
    const value = bytesOf(cid, recursive, this.#clock.nowMs())
    await this.#catalog.change(() => void this.#catalog.pins.put(keyOf(cid), value))
  }

  /** False if it was not pinned. Durable when it resolves. */
  async remove(cid: CID, reason: Reason): Promise<boolean> {
    if (!this.get(cid)) return false
    await this.change({ edits: [{ name: cid, root: undefined }], reason })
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

  /** Throws STORE_FAILED for a reason that a root does not permit, and what a guard throws. Nothing has changed then. */
  async change({ edits, reason, subject, rows, writer, isDeferred }: RootsChange): Promise<void> {
    const { pins } = this.#catalog
    const present = edits.flatMap((edit) => this.#present(edit) ?? [])
    const leaving = present.filter(({ stays }) => !stays)
    for (const { name } of leaving)
      if (typeof name === 'string' && !isPermitted(name, reason))
        throw new StoreError('STORE_FAILED', `the root ${name} may not be released as '${reason.kind}'`)
    // A new revision can end a lock, or replace the partial root beside a manifest, and leave this root as it is.
    const guarded = reason.kind === 'superseded' && reason.by ? present : leaving
    const guarding = guarded.flatMap(({ name, root }) =>
      [...this.#guards].flatMap((one) => one(name, root, reason) ?? []),
    )
    // Changes that no guard delays stay in the order of their calls.
    if (guarding.length > 0) await Promise.all(guarding)
    this.#noteLate(edits)
    const releases = leaving.flatMap(({ name, hasData }) => (hasData && releaseOf(name, reason)) || [])
    const logRows = this.log.prepare(releases.map((one) => ({ ...one, subject: subject ?? one.subject })))
    const work = (): void => {
      // A collection may have begun while the writer was syncing files.
      if (writer) this.#noteLate(edits)
      for (const { name, root, metadataOnly } of edits) {
        if (root) void pins.put(keyOf(name), bytesOf(root, true, this.#clock.nowMs(), metadataOnly))
        else void pins.remove(keyOf(name))
      }
      rows?.()
      logRows()
    }
    if (writer) await writer.flush(isDeferred ? {} : { rows: work })
    if (isDeferred) await this.#catalog.defer(work, edits.length + releases.length)
    else if (!writer) await this.#catalog.change(work)
    for (const { name } of leaving) this[typeof name === 'string' ? 'replaced' : 'removed']++
  }

  #noteLate(edits: readonly RootEdit[]): void {
    for (const { name, root, metadataOnly } of edits) {
      if (typeof name !== 'string') continue
      if (root)
        this.#late.set(name, { cid: root, recursive: true, isNamed: true, ...(metadataOnly && { metadataOnly }) })
      else this.#late.delete(name)
    }
  }

  guard(guard: Guard): () => void {
    this.#guards.add(guard)
    return () => this.#guards.delete(guard)
  }

  /** The root that an edit meets. `stays`: the edit keeps all that it kept. */
  #present({
    name,
    root,
    metadataOnly,
  }: RootEdit): { name: string | CID; root: CID; stays: boolean; hasData: boolean } | undefined {
    const value = this.#catalog.pins.get(keyOf(name))
    const before = value && parsePin(value)
    const stays = typeof name === 'string' ? root?.equals(before?.cid) && (!metadataOnly || before?.metadataOnly) : root
    return before && { name, root: before.cid, stays: Boolean(stays), hasData: !before.metadataOnly }
  }

  /** What was kept under a name since the last call. One root may go from name to name, past whoever goes through `all` meanwhile. */
  takeLate(): Root[] {
    const late = [...this.#late.values()]
    this.#late.clear()
    return late
  }

  /** The names that begin with a prefix. */
  names(prefix: string): string[] {
    const range = { start: keyOf(prefix), end: Buffer.concat([keyOf(prefix), Uint8Array.of(0xff)]) }
    return Array.from(this.#catalog.pins.getRange(range), ({ key }) => Buffer.from(key).toString('utf8', 1))
  }

  kept(name: string): CID | undefined {
    const value = this.#catalog.pins.get(keyOf(name))
    return value && parsePin(value).cid
  }
}

/** CIDs begin with their version: names come before all of them. */
const firstPin = Uint8Array.of(1)

function bytesOf(cid: CID, recursive: boolean, addedMs: number, metadataOnly = false): Uint8Array {
  return Buffer.concat([varintBytes(metadataOnly ? 2 : recursive ? 1 : 0), varintBytes(addedMs), cid.bytes])
}

function keyOf(name: string | CID): Uint8Array {
  if (typeof name === 'string') return Buffer.concat([Uint8Array.of(0), Buffer.from(name)])
  return CID.createV1(name.code, name.multihash).bytes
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
