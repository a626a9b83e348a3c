// The records of one private folder. They are kept in the vault, the cluster's store for private folders, with
// encrypted values and under keys that do not reveal the folder's name. They count only if an authorized machine has
// signed them.
//
// A *head* is the record in which a machine announces its state of the folder. Its `grouped` is the state that others
// merge, and its `sequence` grows with each publication. This machine remembers the newest head of each machine, so
// that a holder cannot *roll it back* by offering an older one. An *author* is a machine whose writes are accepted.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Records } from '../../content/records/records.ts'
import { acceptPartial, type Concluded, Inconclusive, mapRead } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { isAuthorIn, levelIn } from '../../network/rights/state.ts'
import { decodeHead, encodeHead, FolderRecords, type Head, type HeadsOptions } from '../registry/records.ts'
import { sealedRecords } from './sealed-records.ts'

export interface PrivateRecordsDeps {
  records: Records
  ledger: Pick<Ledger, 'state' | 'onChange'>
  keys: Pick<FolderKeys, 'current' | 'open'>
  self: PeerId
  /** Stores the newest head of each machine, by peer ID. */
  table: Table
  clock: Clock
  log: Log
}

const closedText = 'it has closed the folder'
const rollbackText =
  'an outdated state of the folder on that machine was received, and is ignored because a newer one is known'

export class PrivateRecords extends FolderRecords {
  readonly #deps: PrivateRecordsDeps
  readonly #id: string
  readonly #newest = new Map<PeerId, Head>()

  constructor(deps: PrivateRecordsDeps, folder: { id: string; name: string }) {
    super(sealedRecords(deps, folder))
    this.#deps = deps
    this.#id = folder.id
    for (const [peer, bytes] of deps.table.range({}))
      this.#newest.set(peer as PeerId, decodeHead(peer as PeerId, bytes))
  }

  /** Returns the newest known head of each machine. The heads that the vault lists only update what is known. */
  override async heads(id: string, options: HeadsOptions = {}): Promise<Concluded<Head[]>> {
    const { self } = this.#deps
    // Copy the known heads first. Otherwise a newer head that arrives while the list is read would make the listed one
    // look like a rollback.
    const knownBefore = new Map(this.#newest)
    const read = await super.heads(id, options)
    const listed = new Map(acceptPartial(read).map((head) => [head.peer, head]))
    for (const head of listed.values()) await this.#remember(head)

    // A machine's head is rolled back if the list lacks it, or has an older one than this machine has seen before.
    const isRolledBack = (peer: PeerId): boolean => sequenceOf(listed.get(peer)) < sequenceOf(knownBefore.get(peer))

    // This machine repairs the rollback of its own head, and reports those of the others.
    const ownHead = this.#newest.get(self)
    if (ownHead && isRolledBack(self) && this.#isReaderOrAuthor(self)) await this.publishHead(id, ownHead, options)

    const heads = [...this.#newest.values()].filter(({ peer }) => this.#isReaderOrAuthor(peer))

    // If too few members answered, a head may be missing from the list without a rollback, so none is reported.
    if (read instanceof Inconclusive) return mapRead(read, () => heads.map((head) => this.#forMerging(head)))

    return heads.map((head) => {
      const needsReport = head.peer !== self && isRolledBack(head.peer)
      return needsReport ? this.#reportRollback(head) : this.#forMerging(head)
    })
  }

  #reportRollback(head: Head): Head {
    this.#deps.log.warn(`in a private folder, ${head.machine}: ${rollbackText}`)
    return { ...this.#forMerging(head), trouble: rollbackText }
  }

  override onHead(id: string, listener: (peer: PeerId, head: Head | undefined) => void): () => void {
    const notify = (head: Head): void =>
      listener(head.peer, this.#isReaderOrAuthor(head.peer) ? this.#forMerging(head) : undefined)
    const stops = [
      super.onHead(id, (_peer, head) => {
        if (!head || sequenceOf(head) < sequenceOf(this.#newest.get(head.peer))) return
        this.#remember(head).catch(logged(this.#deps.log, 'store the head of a private folder'))
        notify(head)
      }),
      this.#deps.ledger.onChange(() => {
        for (const head of this.#newest.values()) notify(head)
      }),
    ]
    return () => {
      for (const stop of stops) stop()
    }
  }

  override async publishHead(id: string, head: Head, options: Abortable = {}): Promise<Head[]> {
    const last = this.#newest.get(head.peer)
    // Using the clock keeps the sequence number increasing after a home directory was restored from a backup.
    const sequence = Math.max(sequenceOf(last) + 1, Math.round(this.#deps.clock.nowMs()))
    const published = { ...head, grouped: head.grouped ?? last?.grouped, sequence }
    const replaced = await super.publishHead(id, published, options)
    const highest = Math.max(0, ...replaced.map(sequenceOf))

    // After a restore from a backup, a wrong clock can still give too low a number. Readers would ignore that head, so
    // publish it again with a number above the heads that it replaced.
    if (highest > sequence) {
      published.sequence = highest + 1
      await super.publishHead(id, published, options)
    }

    await this.#remember(published)
    return replaced
  }

  /** Marks the head as closed instead of removing it, since no other record says which states a writer has made. */
  override async removeHead(id: string, peer: PeerId, options: Abortable = {}): Promise<void> {
    const last = this.#newest.get(peer)
    if (!last || levelIn(this.#deps.ledger.state, id, peer) === 'none') return

    // `keeps` tells other machines how much of the folder this one stores, and `trouble` why its disk may be outdated.
    await this.publishHead(id, { ...last, keeps: 'nothing', trouble: closedText, isClosed: true }, options)
  }

  /** Private heads are never removed (see `removeHead`), so one counts as gone only if its machine has no access. */
  override async hasClosed(_id: string, peer: PeerId): Promise<boolean> {
    return !this.#isReaderOrAuthor(peer)
  }

  /**
   * The states from which this machine can recover the folder if it has lost its local state. That is only the state in
   * its own head, and only if it is an author. Unlike in a plain folder, the states that replication groups name are
   * left out, since any member can write a group's record.
   */
  override async replicatedStates(): Promise<CID[]> {
    const ownHead = this.#newest.get(this.#deps.self)
    const grouped = ownHead && this.#forMerging(ownHead).grouped
    return grouped ? [grouped] : []
  }

  /**
   * Whether to accept the states that the folder's groups (its lists of replicated blocks) name. Any machine that ever
   * had the folder's key can put a state there without signing it, so all of those machines must be authors.
   */
  override get trustsGroups(): boolean {
    const { state } = this.#deps.ledger
    const folder = state.folders.get(this.#id)
    if (!folder) return false
    return folder.readers.keys().every((peer) => isAuthorIn(state, this.#id, peer))
  }

  #isReaderOrAuthor(peer: PeerId): boolean {
    const { state } = this.#deps.ledger
    return levelIn(state, this.#id, peer) !== 'none' || isAuthorIn(state, this.#id, peer)
  }

  /** A copy of the head for callers. Its `grouped` is null, so that nothing is merged, unless an author has set it. */
  #forMerging(head: Head): Head {
    const isAuthor = isAuthorIn(this.#deps.ledger.state, this.#id, head.peer)
    if (!isAuthor || !head.grouped) return { ...head, grouped: null }
    return { ...head }
  }

  async #remember(head: Head): Promise<void> {
    if (sequenceOf(head) <= sequenceOf(this.#newest.get(head.peer))) return
    this.#newest.set(head.peer, head)
    await this.#deps.table.write([{ put: head.peer, value: encodeHead(head) }], { isDeferred: true })
  }
}

const sequenceOf = (head: Head | undefined): number => head?.sequence ?? 0
