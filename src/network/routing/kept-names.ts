// Keeps other people's IPNS names alive. An open peer that pins content by a name stores the name's signed record, and
// puts it into the DHT again while it is valid and one of those pins exists. Each put follows a lookup, so the record
// that is sent is the newest that this peer can find.
import { decode, encode } from '@ipld/dag-cbor'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { Turns } from '../../base/turns.ts'
import { compareIpnsRecords, type IpnsRecord } from '../../core/ipns-record.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import { routingTimes } from './limits.ts'
import type { NameAnnouncer } from './name-announcer.ts'

interface Row {
  record: Uint8Array
  /** The record by which content was last pinned. 0.7.0 did not store it. */
  pinnedBy?: Uint8Array
  /** The roots that were pinned by the name. */
  roots: CID[]
}

interface KeptNamesDeps {
  /** One row for each name. */
  table: Table
  announcer: Pick<NameAnnouncer, 'showRenewed' | 'hide' | 'isWidespread'>
  isPinned: (root: CID) => boolean
  /** The newest valid record of a name, if there is one. It must be passed to `noteNewest` too. */
  lookUp: (name: PeerId, options: Abortable) => Promise<IpnsRecord | undefined>
  /** Undefined if the record is invalid or has expired. */
  verify: (bytes: Uint8Array, name: PeerId) => Promise<IpnsRecord | undefined>
}

export class KeptNames {
  readonly #deps: KeptNamesDeps
  /** Rows change in turns, so that no older record replaces a newer one. */
  readonly #turns = new Turns()

  constructor(deps: KeptNamesDeps) {
    this.#deps = deps
    for (const name of this.#names()) this.#makeDue(name)
  }

  /** The stored record, which may have expired. */
  recordOf(name: PeerId): Uint8Array | undefined {
    return this.#rowOf(name)?.record
  }

  /** The newest record and the one by which content was last pinned, while a pin keeps the name. */
  pinnedRecordsOf(name: PeerId): Uint8Array[] {
    const row = this.#rowOf(name)
    if (!row?.roots.some(this.#deps.isPinned)) return []

    return row.pinnedBy ? [row.record, row.pinnedBy] : [row.record]
  }

  /** Keeps the name for as long as `root` is pinned. Durable when it resolves. */
  keep(name: PeerId, record: IpnsRecord, root: CID): Promise<void> {
    return this.#turns.run(async () => {
      const row = this.#rowOf(name)
      const isNewer = !row || (await this.#supersedes(record, row, name))
      const isStored = row?.pinnedBy && sameBytes(row.pinnedBy, record.bytes)
      if (isStored && row.roots.some((kept) => kept.equals(root))) return

      const others = row?.roots.filter((kept) => !kept.equals(root) && this.#deps.isPinned(kept)) ?? []
      const newest = isNewer ? record.bytes : row.record
      await this.#write(name, { record: newest, pinnedBy: record.bytes, roots: [...others, root] })
      if (isNewer) this.#makeDue(name)
    })
  }

  /** Stores the result of a lookup, if the name is kept and the record is newer. */
  async noteNewest(name: PeerId, record: IpnsRecord): Promise<void> {
    const stored = this.recordOf(name)
    if (!stored || sameBytes(stored, record.bytes)) return

    await this.#turns.run(async () => {
      const row = this.#rowOf(name)
      if (row && (await this.#supersedes(record, row, name))) await this.#write(name, { ...row, record: record.bytes })
    })
  }

  /** Has the records sent again that few servers have accepted, since all of those may be gone. */
  noteServersChanged(): void {
    for (const name of this.#names()) if (!this.#deps.announcer.isWidespread(name)) this.#makeDue(name)
  }

  #makeDue(name: PeerId): void {
    const renew = async (options: Abortable): Promise<IpnsRecord | undefined> => {
      const isKept = await this.#turns.run(() => this.#releaseIfUnpinned(name))
      return isKept ? await this.#deps.lookUp(name, options) : undefined
    }

    this.#deps.announcer.showRenewed(name, { everyMs: routingTimes.ipnsEveryMs, sparesNewer: true, renew })
  }

  /** Returns whether the name is still kept. */
  async #releaseIfUnpinned(name: PeerId): Promise<boolean> {
    const { table, announcer, isPinned } = this.#deps
    if (this.#rowOf(name)?.roots.some(isPinned)) return true

    await table.write([{ delete: name }])
    announcer.hide(name)
    return false
  }

  async #supersedes(record: IpnsRecord, row: Row, name: PeerId): Promise<boolean> {
    const stored = await this.#deps.verify(row.record, name)
    return !stored || compareIpnsRecords(record, stored) < 0
  }

  #names(): PeerId[] {
    return Array.from(this.#deps.table.range({}), ([name]) => name as PeerId)
  }

  #rowOf(name: PeerId): Row | undefined {
    const value = this.#deps.table.get(name)
    return value && decode<Row>(value)
  }

  #write(name: PeerId, row: Row): Promise<void> {
    return this.#deps.table.write([{ put: name, value: encode(row) }])
  }
}
