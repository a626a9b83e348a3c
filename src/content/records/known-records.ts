// Remembers the records from which this member decides what strangers get. A member learns from every replica that
// answers, so it can be ahead of its own, and of all that answer later. Merging each answer with what is remembered
// keeps an outdated one from passing as news, also after a restart.
//
// The rows are in the table that a join or a leave clears, because versions mean nothing in another cluster.
import type { Clock } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { dayMs } from '../../base/quantities.ts'
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'
import { rowAfter, rowsBelow, slicesOf } from '../../core/rows.ts'
import { bytes, count, message, row } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { decodeSet, encodeSet } from './encoding.ts'
import { invalid } from './errors.ts'
import { recordLimits } from './limits.ts'
import { foundOf } from './results.ts'
import type { Found } from './types.ts'
import { emptySet, includes, merge, type Sibling, type SiblingSet } from './version.ts'

const rows = message(
  row('known record', { encoded: bytes('record', recordLimits.setBytesMax), confirmedMs: count('time') }),
  { refuse: invalid },
)

interface Known {
  set: SiblingSet
  /** When a listing that all owners had answered last had all of `set`, to within a day. 0 if none has. */
  confirmedMs: number
}

const isRemoval = ({ write }: Sibling): boolean => write.value === undefined
const isIn = (set: SiblingSet, { write }: Sibling): boolean => set.siblings.some((other) => other.write.id === write.id)

export class KnownRecords {
  readonly #table: Table
  readonly #deps: { clock: Clock; log: Log }
  /** The rows that the table has not taken yet. Undefined stands for a deletion. */
  readonly #unsaved = new Map<string, Uint8Array | undefined>()

  constructor(deps: { clusterTable: Table; clock: Clock; log: Log }) {
    this.#table = prefixed(deps.clusterTable, 'known/')
    this.#deps = deps
  }

  /** Without siblings if nothing is remembered. */
  get(key: string): Found {
    return foundOf(key, this.#read(key).set)
  }

  /** The remembered keys with a prefix that sort after `after`, in order. */
  *keys(prefix: string, after = ''): Generator<string> {
    const { from, to } = rowsBelow(prefix)
    for (const slice of slicesOf(this.#table, { from: after === '' ? from : rowAfter(after), to })) {
      for (const [key] of slice) yield key
    }
  }

  /**
   * Merges an answer into what is remembered, and returns the result. Whatever the caller then writes to the same store
   * becomes durable no earlier than that.
   */
  learn({ key, set }: Found): Found {
    const known = this.#read(key)
    if (includes(known.set, set)) return foundOf(key, known.set)

    const merged = merge(known.set, set)
    this.#write(key, { ...known, set: merged })
    return foundOf(key, merged)
  }

  /**
   * Like `learn`, for a record whose value gives something out. A value counts only if the answer has it, and no
   * remembered write has replaced it. Undefined if the answer is older than a remembered value.
   */
  learnGrant(found: Found): Found | undefined {
    const { set } = this.learn(found)

    // A value that was written after the owners had forgotten a removal only seems to be concurrent with it.
    const isRecentRemoval = (sibling: Sibling): boolean =>
      isRemoval(sibling) && !this.mayBeForgotten(sibling.write.atMs)
    let current = set.siblings.filter((sibling) => isIn(found.set, sibling) || isRecentRemoval(sibling))
    if (current.length === 0) current = set.siblings.filter(isRemoval)
    if (current.length === 0) return undefined

    const { siblings, winner } = foundOf(found.key, { ...set, siblings: current })
    return { ...found, siblings, winner }
  }

  /** Like `learnGrant`, but remembers a record only from its first removal on. */
  learnRemoval(found: Found): Found {
    const hasRemoval = found.set.siblings.some(isRemoval) || this.#read(found.key).set !== emptySet
    return (hasRemoval && this.learnGrant(found)) || found
  }

  /** Notes that all owners together have this answer. */
  confirm({ key, set }: Found): void {
    const known = this.#read(key)
    const nowMs = Math.floor(this.#deps.clock.nowMs())
    const isDue = nowMs - known.confirmedMs >= dayMs
    if (isDue && known.set !== emptySet && includes(set, known.set)) this.#write(key, { ...known, confirmedMs: nowMs })
  }

  /**
   * Takes the answer of all owners. If it lacks remembered writes, and they are so old that a removal of them could have
   * been forgotten by now, this member forgets the record too.
   */
  expire(key: string, answer: SiblingSet = emptySet): void {
    const { set, confirmedMs } = this.#read(key)
    const lacking = merge(set, answer).siblings.filter((sibling) => !isIn(answer, sibling))
    if (lacking.length === 0) return

    const existedMs = Math.max(confirmedMs, ...lacking.map(({ write }) => write.atMs))
    if (this.mayBeForgotten(existedMs)) this.#save(key, undefined)
  }

  /** Whether the owners may have forgotten the removal of a record that existed at this time. */
  mayBeForgotten(existedMs: number): boolean {
    return this.#deps.clock.nowMs() - existedMs >= times.removalsKeptMs
  }

  /** Repeats the writes that have failed, as on a full disk. */
  retry(): void {
    for (const [key, value] of this.#unsaved) this.#save(key, value)
  }

  #read(key: string): Known {
    const value = this.#unsaved.has(key) ? this.#unsaved.get(key) : this.#table.get(key)
    if (!value) return { set: emptySet, confirmedMs: 0 }

    const { encoded, confirmedMs } = rows.decode(value)
    return { set: decodeSet(key, encoded), confirmedMs }
  }

  #write(key: string, { set, confirmedMs }: Known): void {
    this.#save(key, rows.encode({ encoded: encodeSet(set), confirmedMs }))
  }

  /** A deferred write costs no commit, and the store keeps it in order with later ones. */
  #save(key: string, value: Uint8Array | undefined): void {
    const onSaved = (): void => {
      if (this.#unsaved.get(key) === value) this.#unsaved.delete(key)
    }

    this.#unsaved.set(key, value)
    this.#table
      .write([value ? { put: key, value } : { delete: key }], { isDeferred: true })
      .then(onSaved, logged(this.#deps.log, 'remember the version of a record'))
  }
}
