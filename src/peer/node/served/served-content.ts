// The one owner of what strangers get from this machine's store. Roots enter and leave with their audience, and every
// way out asks `refusalOf`.
//
//   Root                          Audience     Its blocks
//   a pin of an open peer         everybody    are counted (parent-counts.ts); pin-follower.ts follows the pins
//   a member's published copy     everybody    are counted
//   a link or lasting ticket      its holder   are marked (marks.ts); the holder reads below it (holder-blocks.ts)
//
// Takedowns apply above all of them (denied-blocks.ts). No public root gains a withheld block merely by linking to it
// (clearances.ts), so a block is public exactly if it is counted. While there are rules, the new blocks of a pin are
// marked until its root has been checked and counted.
import type { CID } from 'multiformats/cid'
import { type Abortable, abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged, missingBlock } from '../../../base/failures.ts'
import type { Random } from '../../../base/random.ts'
import type { Scope } from '../../../base/scope.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import type { Worker } from '../../../base/worker.ts'
import { isClusterPin } from '../../../content/pins/pin.ts'
import type { Store } from '../../../content/store/open.ts'
import { hasRows } from '../../../content/store/table.ts'
import { type Block, codecs, isPrivateBlock } from '../../../core/block.ts'
import type { LeaseOptions, LinksOf } from '../../../core/ports.ts'
import { isLeaf, type WalkDeps, walkBlocks } from '../../../core/walk.ts'
import { clusterTables, linkRootPrefix, publicRootPrefix } from '../../home/tables.ts'
import { entriesTable } from '../deny/own-rules.ts'
import type { Takedowns } from '../deny/takedowns.ts'
import { Clearances } from './clearances.ts'
import { storedDenials } from './denied-blocks.ts'
import { Marks } from './marks.ts'
import { ParentCounts } from './parent-counts.ts'
import { PinFollower } from './pin-follower.ts'
import { BufferedRows, rowOfNode } from './rows.ts'
import { type BlockFacts, type Mark, type Reach, type Refusal, refusalOf, refusalWithoutRules } from './verdict.ts'

/**
 * Which roots are public. `new pins`: those of an open peer whose store also has a cluster's content (see
 * open-network.ts). No root leads to that cluster's cached or removed blocks, so nothing else in the store is served.
 */
export type PublicRoots = 'pins' | 'new pins' | 'publications'

interface ServedDeps {
  store: Store
  linksOf: LinksOf
  clock: Clock
  random: Random
  log: CountingLog
  /** Resolves when the peer's start is over. A missing index is built only then, unless a request needs it earlier. */
  started?: Promise<void> | undefined
}

type Rules = Pick<Takedowns, 'rules' | 'withheld' | 'publicGuard'>

/** Which roots the index has. A peer that has never been open has no such row. */
const kindRow = 'kind'

export class ServedContent implements AsyncDisposable {
  readonly clearances: Clearances
  readonly #deps: ServedDeps
  readonly #rows: BufferedRows
  readonly #linkRows: BufferedRows
  readonly #counts: ParentCounts
  readonly #marks: Marks
  readonly #pins: PinFollower
  readonly #facts: BlockFacts
  readonly #walking: WalkDeps
  readonly #turns = new TurnsByKey<string>()
  readonly #running = new Set<Promise<void>>()
  readonly #closed = new AbortController()
  #kind: PublicRoots
  /** Undefined while the peer is offline. */
  #takedowns: Rules | undefined
  /** Read when it is first needed while the peer is offline. */
  #hasStoredRules: boolean | undefined
  #prepared: Promise<void> | undefined

  /** Without a running peer, the pins count as public if `isOpen`, or if they did in the last run. */
  constructor(deps: ServedDeps, { isOpen }: { isOpen: boolean }) {
    const { store, clock, log } = deps
    const rows = new BufferedRows(store.table('served'))
    const linksOf = (block: Block): CID[] => deps.linksOf(block).filter((link) => !isPrivateBlock(link))
    this.#deps = deps
    this.#rows = rows
    this.#linkRows = new BufferedRows(store.table('link-blocks'))
    this.#walking = { ...deps, readable: store.readable, linksOf }
    this.#kind = this.#storedKind === 'publications' && isOpen ? 'pins' : this.#storedKind

    this.#marks = new Marks({ links: this.#linkRows, index: rows })
    this.#counts = new ParentCounts({
      rows,
      childrenOf: (node) => this.#childrenOf(node),
      onListed: (cid) => this.#noteListed(cid),
      closed: this.#closed.signal,
      clock,
      log,
    })
    this.#facts = {
      isDenied: (cid) => this.#takedowns?.publicGuard.refuses(cid) === true,
      markOf: (cid) => this.#markOf(cid),
      isBelowPublicRoot: (cid) => this.#isSingleBlockPin(cid) || this.#counts.has(cid),
      leadsToPin: (cid) => this.#kind === 'pins' && store.pins.paths.has(cid),
      isUnpinnedWrite: ({ multihash }) => store.loose.keeps(multihash.bytes) || store.grace.hasWrite(multihash.bytes),
    }

    this.clearances = this.#newClearances()
    this.#pins = new PinFollower({ ...deps, rows, served: this })
    store.onWritten = (cid, lease) => this.#noteWritten(cid, lease)
  }

  get kind(): PublicRoots {
    return this.#kind
  }

  get isOpen(): boolean {
    return this.#kind !== 'publications'
  }

  /** False without a running peer, which cannot check a new root against the rules. */
  get isOnline(): boolean {
    return this.#takedowns !== undefined
  }

  /** Call it before anything is served. Returns the workers, which must end before `scope` closes. */
  async goOnline(kind: PublicRoots, takedowns: Rules, scope: Scope): Promise<Worker[]> {
    await this.#prepared
    this.#kind = kind
    this.#takedowns = takedowns
    scope.defer(() => {
      this.#takedowns = undefined
      this.#hasStoredRules = undefined
    })

    this.#prepared = this.#prepare()
    await this.#prepared
    if (!this.isOpen) return []

    await this.#pins.resume({ hasRules: !takedowns.rules.isEmpty })
    return [this.#pins]
  }

  /** Undefined if strangers get the block. */
  refusalOf(cid: CID, reach: Reach): Refusal | undefined {
    return refusalOf(this.#facts, cid, this.#kind === 'pins' ? reach : 'roots')
  }

  /** For an open peer's own protocols, which offer all of its store that is not withheld. */
  readonly mayGive = (cid: CID): boolean => this.refusalOf(cid, 'store') === undefined

  /** Whether strangers get the block, or only a takedown stops that. */
  isOffered(cid: CID, reach: Reach = 'store'): boolean {
    return refusalWithoutRules(this.#facts, cid, this.#kind === 'pins' ? reach : 'roots') === undefined
  }

  /** Resolves when the roots that were made before this call have entered. */
  async ready(signal: AbortSignal): Promise<void> {
    if (this.isOpen) await abortable(this.#pins.catchUp(), signal)
    await abortable(Promise.allSettled(this.#running), signal)
  }

  /** Whether a pin of an open peer is public. */
  isPublicPin(root: CID): boolean {
    const { store } = this.#deps
    if (!this.isOpen || !store.pins.get(root)) return false

    return this.#kind === 'pins' || !isClusterPin(store.table(clusterTables.pins), root)
  }

  /** The roots that are public, or will be once they have entered. */
  *publicRoots(): Generator<CID> {
    const { pins } = this.#deps.store
    if (!this.isOpen) yield* pins.names(publicRootPrefix).flatMap((name) => pins.kept(name) ?? [])
    else for (const { cid } of pins.list()) if (this.#kind === 'pins' || this.isPublicPin(cid)) yield cid
  }

  /** The roots that have entered. */
  get index(): Pick<ParentCounts, 'roots' | 'isRoot' | 'parentsOf' | 'readAgain'> {
    return this.#counts
  }

  /** Whether a root is entering or leaving. */
  isChanging(root: CID): boolean {
    return this.#turns.has(rowOfNode(root))
  }

  /**
   * Checks a stored root against the rules, and makes it public. `isChecked`: the survey at the start covers it.
   * It does nothing unless `isWanted` is true when its turn comes.
   */
  enter(root: CID, { isWanted, isChecked }: { isWanted(): boolean; isChecked?: boolean }): Promise<void> {
    return this.#inTurn(root, async () => {
      if (!isWanted()) return

      const counts = this.#counts
      const isNew = !counts.isRoot(root)
      const isKnown = (node: CID): boolean => isNew && counts.covers(node)
      if (!isChecked) await this.#takedowns?.withheld.admit(root, { isKnown, signal: this.#closed.signal })

      if (this.#isSingleBlockPin(root)) this.#noteListed(root)
      else if (isNew) await counts.add(root)
      else await counts.readAgain()
    })
  }

  /** Unless it `isReplaced`, what only this root had is withheld from then on. A small root leaves before this returns. */
  leave(root: CID, { isWanted, isReplaced }: { isWanted(): boolean; isReplaced?: boolean }): Promise<void> {
    return this.#inTurn(root, async () => {
      if (isWanted()) return

      const marksEnded = this.#kind === 'pins' && !isReplaced
      // The marks follow from the index, which a new or interrupted one may not have the root in.
      if (marksEnded && !this.#counts.isRoot(root)) await this.#counts.add(root)

      await this.#counts.remove(root, (cid) => {
        if (marksEnded) this.#marks.add('ended', cid)
        else if (this.#kind === 'pins' && cid.code !== codecs.raw) this.#marks.add('replaced', cid)
      })
      this.#takedowns?.withheld.release()
    })
  }

  /** For the stored content of a link or ticket, which goes only to its holder. Durable when it resolves. */
  async withhold(root: CID, options: Abortable = {}): Promise<void> {
    if (!this.isOpen) return

    await this.#markLink(root, options)
    await this.#linkRows.flush()
  }

  /** For parts that are removed from a pin whose next version replaces it: they are withheld once no root has them. */
  async withholdRemoved(parts: readonly CID[], options: Abortable): Promise<void> {
    if (this.#kind !== 'pins' || parts.length === 0) return

    const mark = (cid: CID): undefined => void this.#marks.add('ended', cid)
    for (const part of parts) await walkBlocks(this.#walking, part, mark, options)
    await this.save().catch(logged(this.#deps.log, 'save the index of served blocks'))
  }

  /** Resolves when the index can be used. Without a running peer, that happens when it is first needed. */
  prepared(): Promise<void> {
    this.#prepared ??= this.#prepare()
    return this.#prepared
  }

  get hasUnsaved(): boolean {
    return this.#rows.changeCount + this.#linkRows.changeCount > 0
  }

  /** It leaves the index unsaved while a root is entering or leaving. */
  async save(): Promise<void> {
    await this.#counts.saveIfWhole()
    await this.#linkRows.flush()
  }

  async forgetCollected(options: Abortable): Promise<void> {
    const { store, clock } = this.#deps
    // A lost block may return with its disk.
    if (store.hasLosses) return

    // These marks precede the commit of their blocks.
    const mayBeComing = (mark: string): boolean =>
      store.hasLease((lease) => (mark === 'link' ? lease.isForLink : mark === 'unchecked' && lease.isForPin))
    await this.#marks.forgetCollected((cid, mark) => store.readable.has(cid) || mayBeComing(mark), clock, options)
  }

  /** Ends long changes, which the next start repeats. */
  stop(): void {
    this.#closed.abort(new Error('the peer is stopping'))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop()
    await Promise.allSettled(this.#running)
    if (this.hasUnsaved) await this.save().catch(logged(this.#deps.log, 'save the index of served blocks'))
  }

  get #storedKind(): PublicRoots {
    const value = this.#rows.get(kindRow)
    return value ? (Buffer.from(value).toString() as PublicRoots) : 'publications'
  }

  /** Whether the new blocks of a pin wait for its root. With `new pins`, only counted blocks are served anyway. */
  get #checksPins(): boolean {
    if (this.#kind !== 'pins') return false
    if (this.#takedowns) return !this.#takedowns.rules.isEmpty

    this.#hasStoredRules ??= hasRows(this.#deps.store.table(entriesTable))
    return this.#hasStoredRules
  }

  #markOf(cid: CID): Mark | undefined {
    if (!this.isOpen) return undefined

    const mark = this.#marks.of(cid)
    if (mark || !this.#marks.isUnchecked(cid)) return mark
    return this.#checksPins ? 'unchecked' : undefined
  }

  async #prepare(): Promise<void> {
    const { store, log } = this.#deps
    const isOtherKind = this.#storedKind !== this.#kind

    if (isOtherKind || this.#counts.isPartial) {
      await this.#counts.clear()
      this.#rows.set(kindRow, Buffer.from(this.#kind))
      await this.save().catch(logged(log, 'save the index of served blocks'))
    }
    if (!this.isOpen) return

    // A link that was made in a private network has no marks yet.
    for (const root of store.pins.names(linkRootPrefix).map((name) => store.pins.kept(name)!))
      if (isOtherKind || !this.#marks.of(root)) await this.#markLink(root, {})
  }

  #markLink(root: CID, options: Abortable): Promise<void> {
    const mark = (cid: CID): undefined => {
      this.#marks.add('link', cid)
      this.clearances.end(cid)
    }
    return walkBlocks(this.#walking, root, mark, options)
  }

  #newClearances(): Clearances {
    const stored = storedDenials(this.#deps.store)
    const denied = () => this.#takedowns?.withheld ?? stored

    return new Clearances({
      walking: this.#walking,
      withholdsAny: () => this.isOpen && (this.#kind === 'new pins' || !this.#marks.isEmpty || !denied().isEmpty),
      // An unchecked block has been written for a pin, so a resumed fetch need not get it again.
      isWithheld: (cid) => denied().has(cid) || (!this.isOffered(cid) && this.#markOf(cid) !== 'unchecked'),
      isNamedByRule: (cid) => this.#takedowns?.rules.verdictOnBlock(cid) === 'denied',
      isOwn: (cid) => denied().has(cid) || this.#marks.wasOwn(cid),
      covers: (node) => this.#counts.covers(node),
      prepared: () => (this.isOpen ? this.prepared() : undefined),
    })
  }

  #noteWritten(cid: CID, { isForLink, isForPin, isOnlyLimited, isUnpinned, isHeld }: LeaseOptions): void {
    if (!this.isOpen) return

    if (isForLink) this.#marks.add('link', cid)
    if (isForPin && !isOnlyLimited && this.#checksPins) this.#markIfNew(cid)
    if (isForPin || isUnpinned || isHeld) this.clearances.noteSupplied(cid)

    // A write without a pin is public too, if it comes after the link.
    if (!isForPin && (isUnpinned || isHeld)) this.#marks.weaken(cid)
    if (this.hasUnsaved) this.#pins.saveSoon()
  }

  #markIfNew(cid: CID): void {
    const { store, log } = this.#deps
    if (store.readable.has(cid) || this.#facts.isBelowPublicRoot(cid)) return

    void this.#marks.addUnchecked(cid).catch(logged(log, 'note a block that is withheld'))
  }

  #noteListed(cid: CID): void {
    this.#marks.lift(cid)
    this.clearances.end(cid)
  }

  /** Such a pin needs no rows, so a small add writes none. */
  #isSingleBlockPin(cid: CID): boolean {
    const pin = this.isOpen ? this.#deps.store.pins.get(cid) : undefined
    return pin !== undefined && (cid.code === codecs.raw || !pin.recursive) && this.isPublicPin(cid)
  }

  async #childrenOf(node: CID): Promise<CID[] | undefined> {
    const { readable, linksOf } = this.#walking
    if (isLeaf(readable, node)) return []

    return await readable.get(node).then(linksOf).catch(missingBlock)
  }

  #inTurn(root: CID, change: () => Promise<void>): Promise<void> {
    const running = this.#turns.run(rowOfNode(root), change).finally(() => this.#running.delete(running))
    this.#running.add(running)
    return running
  }
}
