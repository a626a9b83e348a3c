// The roots that garbage collection keeps. A pin is keyed by codec and multihash, so that both versions of a CID name
// the same pin. The codec matters, because the same bytes have children as a node and none as a raw leaf. The pin
// stores the CID as it was given.
//
// Other components also keep named roots here, one root per name. Those are not pins. Every release or replacement goes
// through `change`; src/core/roots.ts has the rules.
import { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Log } from '../../base/log.ts'
import { CopyLog, releaseOf } from '../../core/copy-log.ts'
import { limits } from '../../core/limits.ts'
import { type Guard, isPermitted, NamedRoots, type Reason, type RootEdit, type RootsChange } from '../../core/roots.ts'
import type { Catalog } from './catalog.ts'
import { StoreError } from './errors.ts'
import { CatalogTable } from './table.ts'

export interface Pin {
  cid: CID
  /** True to keep the whole DAG, false to keep only this block. */
  recursive: boolean
  /** If set, only the DAG's linking blocks are kept, and not its raw leaves. */
  metadataOnly?: true
  /** If set, the other version of `cid` is pinned too. */
  hasBothVersions?: true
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
  /** Changes of any root since the store was opened. */
  changes = 0
  /** The named roots that have been set since `takeLate` was last called. */
  readonly #late = new Map<string, Root>()
  readonly #guards = new Set<Guard>()

  constructor(deps: { catalog: Catalog; clock: Clock; log: Log }) {
    super()
    this.#catalog = deps.catalog
    this.#clock = deps.clock
    this.log = new CopyLog(new CatalogTable(deps.catalog, 'copy-log'), deps.clock, deps.log)
  }

  /** Pins a CID, durably when this resolves. A lease must protect the blocks until then. */
  async add(cid: CID, { recursive }: { recursive: boolean }): Promise<void> {
    const value = bytesOf(cid, recursive ? kinds.dag : kinds.block, this.#clock.nowMs())
    await this.#catalog.change(() => void this.#catalog.pins.put(keyOf(cid), value))
  }

  /** Removes a pin, durably when this resolves. Returns false if the CID was not pinned. */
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

  /** All pins, ordered by codec and multihash. Pins may be added or removed during the iteration. */
  *list(): Generator<Pin> {
    const limit = limits.rowsPerSlice

    // Read in slices, so that no transaction stays open while the caller waits.
    for (let start: Uint8Array = firstPin, exclusiveStart = false; ; exclusiveStart = true) {
      const pins = Array.from(this.#catalog.pins.getRange({ start, exclusiveStart, limit }), ({ value }) =>
        parsePin(value),
      )
      yield* pins
      if (pins.length < limit) return
      start = keyOf(pins.at(-1)!.cid)
    }
  }

  /** All pins and named roots. */
  *all(): Generator<Root> {
    for (const { key, value } of this.#catalog.pins.getRange({ snapshot: false }))
      yield { ...parsePin(value), isNamed: key[0] === 0 }
  }

  /**
   * Sets and releases roots in one transaction. Throws STORE_FAILED if a root may not be released for this reason, and
   * passes on a guard's error. No root has changed in either case.
   */
  async change({ edits, reason, subject, rows, writer, isDeferred, keepsOtherVersion }: RootsChange): Promise<void> {
    const { pins } = this.#catalog
    const present = edits.flatMap((edit) => this.#present(edit) ?? [])
    const leaving = present.filter(({ stays }) => !stays)
    for (const { name } of leaving)
      if (typeof name === 'string' && !isPermitted(name, reason))
        throw new StoreError('STORE_FAILED', `the root ${name} may not be released as '${reason.kind}'`)
    // When a group's new revision supersedes the old one, the guards also check roots that stay unchanged: the revision
    // can still end a lock, or replace the root of an incomplete copy that is kept beside the manifest.
    const guarded = reason.kind === 'superseded' && reason.by ? present : leaving
    const guarding = guarded.flatMap(({ name, root }) =>
      [...this.#guards].flatMap((one) => one(name, root, reason) ?? []),
    )
    // Wait only if a guard returned a promise, so that all other changes are applied in the order of their calls.
    if (guarding.length > 0) await Promise.all(guarding)
    this.#noteLate(edits)
    const releases = leaving.flatMap(({ name, hasData }) => (hasData && releaseOf(name, reason)) || [])
    const logRows = this.log.prepare(releases.map((one) => ({ ...one, subject: subject ?? one.subject })))
    const work = (): void => {
      // Note the roots again: a collection that began while the writer was syncing files has cleared `#late`.
      if (writer) this.#noteLate(edits)
      for (const { name, root, metadataOnly } of edits) {
        const whole = keepsOtherVersion && this.#hasOtherVersion(name) ? kinds.bothVersions : kinds.dag
        if (root) void pins.put(keyOf(name), bytesOf(root, metadataOnly ? kinds.metadata : whole, this.#clock.nowMs()))
        else void pins.remove(keyOf(name))
      }
      rows?.()
      logRows()
    }
    if (writer) await writer.flush(isDeferred ? {} : { rows: work })
    if (isDeferred) await this.#catalog.defer(work, edits.length + releases.length)
    else if (!writer) await this.#catalog.change(work)
    this.changes++
    for (const { name } of leaving) this[typeof name === 'string' ? 'replaced' : 'removed']++
  }

  #hasOtherVersion(name: string | CID): boolean {
    if (typeof name === 'string') return false

    const pin = this.get(name)
    return pin !== undefined && (pin.hasBothVersions || pin.cid.version !== name.version)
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

  /** The current root under an edit's name. `stays` is true if the edit releases none of its content. */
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

  /**
   * Returns the named roots set since the last call. A caller that iterates over `all` needs them, because it can miss
   * a root that moves to another name meanwhile.
   */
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

/** The key of a pin begins with the CID version, 1. Keys of named roots begin with 0, and so sort first. */
const firstPin = Uint8Array.of(1)

/** What a root keeps. Releases before 0.6.0 read `bothVersions` as `dag`. */
const kinds = { block: 0, dag: 1, metadata: 2, bothVersions: 3 }

function bytesOf(cid: CID, kind: number, addedMs: number): Uint8Array {
  return Buffer.concat([varintBytes(kind), varintBytes(addedMs), cid.bytes])
}

function keyOf(name: string | CID): Uint8Array {
  if (typeof name === 'string') return Buffer.concat([Uint8Array.of(0), Buffer.from(name)])
  return CID.createV1(name.code, name.multihash).bytes
}

function parsePin(value: Uint8Array): Pin {
  const { value: kind, next } = readVarint(value, 0)
  const { value: addedMs, next: at } = readVarint(value, next)
  // Copy the CID's bytes, because the database may reuse the memory of `value`.
  return {
    cid: CID.decode(new Uint8Array(value.subarray(at))),
    recursive: kind !== kinds.block,
    addedMs,
    ...(kind === kinds.bothVersions && { hasBothVersions: true }),
    ...(kind === kinds.metadata && { metadataOnly: true }),
  }
}
