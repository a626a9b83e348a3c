// The roots that garbage collection keeps. A pin is keyed by codec and multihash, so that both versions of a CID name
// the same pin. The codec matters, because the same bytes have children as a node and none as a raw leaf. The pin
// stores the CID as it was given.
//
// Other components also keep named roots here, one root per name. Those are not pins. Every release or replacement goes
// through `change`, with a reason; src/core/roots.ts has the rules. A *guard* is a callback that sees a release first,
// and can delay or refuse it. Releases of content are recorded in the copy log.
import { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import type { Log } from '../../base/log.ts'
import { type CopyEvent, CopyLog, releaseOf } from '../../core/copy-log.ts'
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

/** The root that an edit finds under its name. */
interface ExistingRoot {
  name: string | CID
  root: CID
  /** True if the edit releases none of the root's content. */
  stays: boolean
  /** False for a root that keeps only metadata. */
  hasData: boolean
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
  /** The named roots set since the last call of `takeLate`. A running garbage collection may have missed them. */
  readonly #lateRoots = new Map<string, Root>()
  readonly #guards = new Set<Guard>()

  constructor(deps: { catalog: Catalog; clock: Clock; log: Log }) {
    super()
    this.#catalog = deps.catalog
    this.#clock = deps.clock
    this.log = new CopyLog(new CatalogTable(deps.catalog, 'copy-log'), deps.clock, deps.log)
  }

  /** Pins a CID, durably when this resolves. A lease must protect the blocks until then. */
  async add(cid: CID, { recursive }: { recursive: boolean }): Promise<void> {
    const value = encodePin(cid, recursive ? kinds.dag : kinds.block, this.#clock.nowMs())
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
    const { pins } = this.#catalog
    const namedRoots = Array.from(pins.getRange({ end: firstPinKey }))
    return pins.getCount() - namedRoots.length
  }

  /** All pins, ordered by codec and multihash. Pins may be added or removed during the iteration. */
  *list(): Generator<Pin> {
    const limit = limits.rowsPerSlice
    let start: Uint8Array = firstPinKey
    let exclusiveStart = false

    // Read in slices, so that no transaction stays open while the caller waits.
    for (;;) {
      const rows = this.#catalog.pins.getRange({ start, exclusiveStart, limit })
      const pins = Array.from(rows, ({ value }) => parsePin(value))
      yield* pins
      if (pins.length < limit) return

      start = keyOf(pins.at(-1)!.cid)
      exclusiveStart = true
    }
  }

  /** All pins and named roots. */
  *all(): Generator<Root> {
    for (const { key, value } of this.#catalog.pins.getRange({ snapshot: false }))
      yield { ...parsePin(value), isNamed: key[0] === namedRootPrefix }
  }

  /**
   * Sets and releases roots in one transaction. Throws STORE_FAILED if a root may not be released for this reason, and
   * passes on a guard's error. No root has changed in either case.
   */
  async change({ edits, reason, subject, rows, writer, isDeferred, keepsOtherVersion }: RootsChange): Promise<void> {
    const existingRoots = edits.map((edit) => this.#existingRootOf(edit)).filter((root) => root !== undefined)
    const releasedRoots = existingRoots.filter(({ stays }) => !stays)
    requirePermitted(releasedRoots, reason)

    // Guards normally see only released roots. If a newer revision of the content takes over (`reason.by`), they see
    // all edited roots: even where the CID stays the same, that revision may end a lock or replace an incomplete copy.
    const isNewRevision = reason.kind === 'superseded' && reason.by !== undefined
    const guardedRoots = isNewRevision ? existingRoots : releasedRoots
    const guardDecisions = this.#callGuards(guardedRoots, reason)
    // Wait only if a guard returned a promise, so that all other changes are applied in the order of their calls.
    if (guardDecisions.length > 0) await Promise.all(guardDecisions)

    this.#rememberForCollection(edits)
    const releases = logEventsOf(releasedRoots, reason, subject)
    const writeLogRows = this.log.prepare(releases)

    // The roots, the caller's rows and the rows of the copy log are written together.
    const transaction = (): void => {
      // A collection that began while the writer was syncing files has cleared `#lateRoots`, so add the roots again.
      if (writer) this.#rememberForCollection(edits)
      for (const edit of edits) this.#apply(edit, { keepsOtherVersion })
      rows?.()
      writeLogRows()
    }

    if (isDeferred) {
      // The writer's blocks are committed now, and the roots later.
      if (writer) await writer.flush({})
      await this.#catalog.defer(transaction, edits.length + releases.length)
    } else if (writer) {
      // The roots are committed together with the writer's last blocks.
      await writer.flush({ rows: transaction })
    } else {
      await this.#catalog.change(transaction)
    }

    this.#countChange(releasedRoots)
  }

  #countChange(releasedRoots: readonly ExistingRoot[]): void {
    this.changes++
    for (const { name } of releasedRoots) {
      if (typeof name === 'string') this.replaced++
      else this.removed++
    }
  }

  /** Returns the promises of the guards that do not decide at once. */
  #callGuards(roots: readonly ExistingRoot[], reason: Reason): Promise<unknown>[] {
    const pending: Promise<unknown>[] = []
    for (const { name, root } of roots) {
      for (const guard of [...this.#guards]) {
        const decision = guard(name, root, reason)
        if (decision) pending.push(decision)
      }
    }
    return pending
  }

  /** Within a transaction: sets or removes one root. */
  #apply({ name, root, metadataOnly }: RootEdit, { keepsOtherVersion }: Pick<RootsChange, 'keepsOtherVersion'>): void {
    const { pins } = this.#catalog
    if (!root) {
      void pins.remove(keyOf(name))
      return
    }

    // With `keepsOtherVersion`, pinning a CIDv1 whose CIDv0 is pinned (or the reverse) leaves both versions pinned.
    const hasBothVersions = keepsOtherVersion && this.#hasOtherVersion(name)
    const wholeKind = hasBothVersions ? kinds.bothVersions : kinds.dag
    const kind = metadataOnly ? kinds.metadata : wholeKind
    void pins.put(keyOf(name), encodePin(root, kind, this.#clock.nowMs()))
  }

  #hasOtherVersion(name: string | CID): boolean {
    if (typeof name === 'string') return false

    const pin = this.get(name)
    return pin !== undefined && (pin.hasBothVersions || pin.cid.version !== name.version)
  }

  /** Remembers the named roots that these edits set, for a running collection to get from `takeLate`. */
  #rememberForCollection(edits: readonly RootEdit[]): void {
    for (const { name, root, metadataOnly } of edits) {
      if (typeof name !== 'string') continue
      if (!root) {
        this.#lateRoots.delete(name)
        continue
      }

      const late: Root = { cid: root, recursive: true, isNamed: true }
      if (metadataOnly) late.metadataOnly = true
      this.#lateRoots.set(name, late)
    }
  }

  guard(guard: Guard): () => void {
    this.#guards.add(guard)
    return () => this.#guards.delete(guard)
  }

  #existingRootOf(edit: RootEdit): ExistingRoot | undefined {
    const { name } = edit
    const value = this.#catalog.pins.get(keyOf(name))
    if (!value) return undefined

    const before = parsePin(value)
    return { name, root: before.cid, stays: keepsContent(edit, before), hasData: !before.metadataOnly }
  }

  /**
   * Returns the named roots set since the last call. A caller that iterates over `all` needs them, because it can miss
   * a root that moves to another name meanwhile.
   */
  takeLate(): Root[] {
    const late = [...this.#lateRoots.values()]
    this.#lateRoots.clear()
    return late
  }

  /** The names that begin with a prefix. */
  names(prefix: string): string[] {
    const range = { start: keyOf(prefix), end: Buffer.concat([keyOf(prefix), Uint8Array.of(0xff)]) }
    // Skip the first byte of each key, which is `namedRootPrefix`.
    return Array.from(this.#catalog.pins.getRange(range), ({ key }) => Buffer.from(key).toString('utf8', 1))
  }

  kept(name: string): CID | undefined {
    const value = this.#catalog.pins.get(keyOf(name))
    return value && parsePin(value).cid
  }
}

/** True if an edit releases none of the content of the root that it replaces. */
function keepsContent({ name, root, metadataOnly }: RootEdit, before: Pin): boolean {
  if (!root) return false
  // A pin's name is its CID, so setting it again cannot change its content.
  if (typeof name !== 'string') return true

  const dropsData = metadataOnly && !before.metadataOnly
  return root.equals(before.cid) && !dropsData
}

/** The events for the copy log. A root that kept only metadata was no copy, so its release is not logged. */
function logEventsOf(releasedRoots: readonly ExistingRoot[], reason: Reason, subject: string | undefined): CopyEvent[] {
  const events: CopyEvent[] = []
  for (const { name, hasData } of releasedRoots) {
    const event = hasData ? releaseOf(name, reason) : undefined
    if (event) events.push({ ...event, subject: subject ?? event.subject })
  }
  return events
}

function requirePermitted(releasedRoots: readonly ExistingRoot[], reason: Reason): void {
  for (const { name } of releasedRoots) {
    if (typeof name === 'string' && !isPermitted(name, reason))
      throw new StoreError('STORE_FAILED', `the root ${name} may not be released as '${reason.kind}'`)
  }
}

/** The key of a pin begins with the CID version, 1. Keys of named roots begin with 0, and so sort first. */
const firstPinKey = Uint8Array.of(1)
const namedRootPrefix = 0

/** What a root keeps. Releases before 0.6.0 read `bothVersions` as `dag`. */
const kinds = { block: 0, dag: 1, metadata: 2, bothVersions: 3 }

function encodePin(cid: CID, kind: number, addedMs: number): Uint8Array {
  return Buffer.concat([varintBytes(kind), varintBytes(addedMs), cid.bytes])
}

function keyOf(name: string | CID): Uint8Array {
  if (typeof name === 'string') return Buffer.concat([Uint8Array.of(namedRootPrefix), Buffer.from(name)])
  return CID.createV1(name.code, name.multihash).bytes
}

function parsePin(value: Uint8Array): Pin {
  const { value: kind, next } = readVarint(value, 0)
  const { value: addedMs, next: at } = readVarint(value, next)
  // Copy the CID's bytes, because the database may reuse the memory of `value`.
  const cid = CID.decode(new Uint8Array(value.subarray(at)))

  const pin: Pin = { cid, recursive: kind !== kinds.block, addedMs }
  if (kind === kinds.bothVersions) pin.hasBothVersions = true
  if (kind === kinds.metadata) pin.metadataOnly = true
  return pin
}
