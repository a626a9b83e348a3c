// The roots that garbage collection keeps. A pin is keyed by codec and multihash, so that both versions of a CID name
// the same pin. The codec matters, because the same bytes have children as a node and none as a raw leaf. The pin
// stores the CID as it was given.
//
// Other components also keep named roots here, one root per name. Those are not pins. Every release or replacement goes
// through `change`, with a reason; src/core/roots.ts has the rules. A *guard* is a callback that sees a release first,
// and can delay or refuse it. Releases of content are recorded in the copy log.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { CopyLog } from '../../core/copy-log.ts'
import { limits } from '../../core/limits.ts'
import type { PreparedRows } from '../../core/ports.ts'
import { type Guard, NamedRoots, type Reason, type RootEdit, type RootsChange } from '../../core/roots.ts'
import type { Catalog } from './catalog.ts'
import { type ExistingRoot, isNamedRoot, keepsContent, logEventsOf, requirePermitted } from './gc-root-releases.ts'
import {
  encodePin,
  firstPinKey,
  keyOf,
  kinds,
  namedRootPrefix,
  type Pin,
  parsePin,
  unfinishedRootPrefix,
} from './gc-root-rows.ts'
import { laterExpiry, PinExpiries } from './pin-expiries.ts'
import { PinLabels } from './pin-labels.ts'
import { PinPaths } from './pin-paths.ts'
import { PinRequestTags } from './pin-requests.ts'
import { CatalogTable } from './table.ts'

/** A pin or a named root, as garbage collection sees it. */
export interface Root extends Omit<Pin, 'addedMs'> {
  /** A named root may be incomplete because blocks were never fetched. A pin was complete when it was made. */
  isNamed: boolean
  /** The root of a pin that is still being fetched. */
  isUnfinished?: boolean
}

interface ListOptions {
  after?: CID | undefined
  /** Leaves out pins by the bytes of their CIDv1, without decoding them. */
  except?: (cid: Uint8Array) => boolean
}

/** What the follower of the pins does for one edit. */
export interface FollowedChange {
  /** Written in the edit's transaction. */
  rows: PreparedRows | undefined
  /** `change` waits for it after the commit. */
  afterwards(): Promise<void>
}

type PinKeeping = Pick<RootsChange, 'keepsOtherVersion' | 'keepsRequests'>

/** How long a name may take to be set once its content is pinned. */
const namingMs = 60_000

export class GcRoots extends NamedRoots {
  readonly log: CopyLog
  readonly expiries: PinExpiries
  readonly paths: PinPaths
  readonly requests: PinRequestTags
  /** Called before each edit of a pin. */
  follow = (_edit: RootEdit, _pin: CID): FollowedChange | undefined => undefined
  /** Emits the CID of each pin, and the name of each other root, that `change` has set or released. */
  readonly edited: Listeners<CID | string>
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
  readonly #labels: PinLabels

  constructor(deps: { catalog: Catalog; clock: Clock; log: Log }) {
    super()
    this.#catalog = deps.catalog
    this.#clock = deps.clock
    this.edited = new Listeners(deps.log, 'changes of roots')
    this.#labels = new PinLabels(new CatalogTable(deps.catalog, 'pin-labels'))
    this.expiries = new PinExpiries(new CatalogTable(deps.catalog, 'pin-expiries'))
    this.paths = new PinPaths(new CatalogTable(deps.catalog, 'pin-paths'), (cid) => this.get(cid) !== undefined)
    this.requests = new PinRequestTags(new CatalogTable(deps.catalog, 'pin-tags'))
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

  labelOf(cid: CID): string | undefined {
    return this.#labels.of(cid)
  }

  /** Changes a pin's label, durably when this resolves. Returns false if the CID is not pinned. */
  async setLabel(cid: CID, label: string): Promise<boolean> {
    let isPinned = false
    await this.#catalog.change(() => {
      isPinned = this.get(cid) !== undefined
      if (isPinned) this.#labels.set(cid, label)
    })

    if (isPinned) this.edited.emit(cid)
    return isPinned
  }

  /** The pins that have a label, in no particular order. */
  withLabel(label: string): Pin[] {
    return Array.from(this.#labels.with(label)).flatMap((cid) => this.get(cid) ?? [])
  }

  get count(): number {
    const { pins } = this.#catalog
    const namedRoots = Array.from(pins.getRange({ end: firstPinKey }))
    return pins.getCount() - namedRoots.length
  }

  /** All pins, ordered by codec and multihash. Pins may be added or removed during the iteration. */
  *list({ after, except }: ListOptions = {}): Generator<Pin> {
    const limit = limits.rowsPerSlice
    let start: Uint8Array = after ? keyOf(after) : firstPinKey
    let exclusiveStart = after !== undefined

    // Read in slices, so that no transaction stays open while the caller waits.
    for (;;) {
      const pins: Pin[] = []
      let rowCount = 0
      for (const { key, value } of this.#catalog.pins.getRange({ start, exclusiveStart, limit })) {
        if (!except?.(key)) pins.push(parsePin(value))
        if (++rowCount === limit) start = Uint8Array.from(key)
      }

      yield* pins
      if (rowCount < limit) return

      exclusiveStart = true
    }
  }

  /** All pins, named roots, and blocks that lead to pins. */
  *all(): Generator<Root> {
    for (const { key, value } of this.#catalog.pins.getRange({ snapshot: false })) {
      const isNamed = key[0] === namedRootPrefix
      const isUnfinished = isNamed && Buffer.from(key).toString('utf8', 1).startsWith(unfinishedRootPrefix)
      yield { ...parsePin(value), isNamed, ...(isUnfinished && { isUnfinished }) }
    }

    for (const cid of this.paths.all()) yield { cid, recursive: false, isNamed: true }
  }

  /**
   * Sets and releases roots in one transaction. Throws STORE_FAILED if a root may not be released for this reason, and
   * passes on a guard's error. No root has changed in either case.
   */
  async change({ edits, reason, subject, rows, writer, isDeferred, ...keeping }: RootsChange): Promise<void> {
    const existingRoots = edits.map((edit) => this.#existingRootOf(edit)).filter((root) => root !== undefined)
    const releasedRoots = existingRoots.filter(({ stays }) => !stays)
    requirePermitted(releasedRoots, reason)

    // Guards see the released roots. If a newer revision of the content replaces them, guards see all edited roots,
    // because that revision may end a protection against deletion even where the CID stays the same.
    const isNewRevision = reason.kind === 'superseded' && reason.by !== undefined
    const guardedRoots = isNewRevision ? existingRoots : releasedRoots
    const guardDecisions = this.#callGuards(guardedRoots, reason)
    // Wait only if a guard returned a promise, so that all other changes are applied in the order of their calls.
    if (guardDecisions.length > 0) await Promise.all(guardDecisions)

    this.#rememberForCollection(edits)
    const releases = logEventsOf(releasedRoots, reason, subject)
    const writeLogRows = this.log.prepare(releases)
    const followed = edits.flatMap((edit) => (isNamedRoot(edit.name) ? [] : (this.follow(edit, edit.name) ?? [])))

    // The roots, the caller's rows and the rows of the copy log are written together.
    const transaction = (): void => {
      // A writer syncs its files before this runs. A collection that began in that time has emptied `#lateRoots`, but
      // could not find these roots in the catalog yet. So remember them again.
      if (writer) this.#rememberForCollection(edits)
      for (const edit of edits) this.#apply(edit, keeping)
      for (const change of followed) change.rows?.()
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
    for (const { name } of edits) this.edited.emit(name)
    if (edits.some(({ expiry }) => expiry)) this.expiries.onAdded()
    for (const change of followed) await change.afterwards()
  }

  #countChange(releasedRoots: readonly ExistingRoot[]): void {
    this.changes++
    for (const { name } of releasedRoots) {
      if (isNamedRoot(name)) this.replaced++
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
  #apply(edit: RootEdit, { keepsOtherVersion, keepsRequests }: PinKeeping): void {
    const { name, root, metadataOnly, isForNames } = edit
    const { pins } = this.#catalog

    if (!isNamedRoot(name)) {
      if (!keepsRequests) for (const request of this.requests.of(name)) this.requests.set(name, request, false)
      if (!this.#applyToRequest(name, edit) || !this.#applyToPin(name, edit)) return
    }

    if (!root) {
      const requested = !isNamedRoot(name) && this.requests.of(name).length > 0 && this.get(name)
      if (requested) void pins.put(keyOf(name), encodePin(requested.cid, kinds.forRequests, requested.addedMs))
      else void pins.remove(keyOf(name))
      return
    }

    // With `keepsOtherVersion`, pinning a CIDv1 whose CIDv0 is pinned (or the reverse) leaves both versions pinned.
    const hasBothVersions = keepsOtherVersion && this.#hasOtherVersion(name)
    let kind = hasBothVersions ? kinds.bothVersions : kinds.dag
    if (metadataOnly) kind = kinds.metadata
    if (isForNames) kind = kinds.forNames
    if (edit.request !== undefined) kind = kinds.forRequests

    void pins.put(keyOf(name), encodePin(root, kind, this.#clock.nowMs()))
  }

  /** Within a transaction: makes or ends a request. Returns false if the edit leaves the pin alone. */
  #applyToRequest(cid: CID, { root, request }: RootEdit): boolean {
    if (request === undefined) return true

    const pin = this.get(cid)
    this.requests.set(cid, request, root !== undefined)
    return root ? !pin?.recursive : pin?.isForRequests === true && this.requests.of(cid).length === 0
  }

  /** Within a transaction: updates the label, expiry and paths of a pin. Returns false if the edit leaves the pin alone. */
  #applyToPin(cid: CID, { root, label, isForNames, expiry, ifExpiresMs }: RootEdit): boolean {
    const pin = this.get(cid)
    const before = { pin, expiry: pin && this.expiries.of(cid) }

    if (isForNames && pin?.recursive && !pin.isForNames && !pin.isForRequests) {
      // An expiry waits for a name, so the pin must not end before that name is set.
      const atMs = Math.round(this.#clock.nowMs()) + namingMs
      if (root && before.expiry) this.expiries.set(cid, { atMs: Math.max(before.expiry.atMs, atMs), tag: undefined })
      return false
    }

    if (ifExpiresMs !== undefined && before.expiry?.atMs !== ifExpiresMs) return false

    // All of them end with their pin.
    if (root === undefined) this.paths.release(cid)
    if (root === undefined || label !== undefined) this.#labels.set(cid, root && label)
    if (expiry || before.expiry) this.expiries.set(cid, root && laterExpiry(before, expiry))
    return true
  }

  #hasOtherVersion(name: string | CID): boolean {
    if (isNamedRoot(name)) return false

    const pin = this.get(name)
    return pin !== undefined && !pin.isForRequests && (pin.hasBothVersions || pin.cid.version !== name.version)
  }

  /** Remembers the named roots that these edits set, for a running collection to get from `takeLate`. */
  #rememberForCollection(edits: readonly RootEdit[]): void {
    for (const { name, root, metadataOnly } of edits) {
      if (!isNamedRoot(name)) continue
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
