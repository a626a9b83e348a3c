// An owner's side of compare-and-set: what it has promised and accepted for each key. Promises are durable before they
// are given. An accepted write becomes part of the record only when a proposer *issues* it, that is, has an owner store
// it as an ordinary write. `Accepted` is a pair of a ballot and an encoded write.
import { partitionOf } from '../../../core/keyspace.ts'
import type { Table } from '../../../core/ports.ts'
import { message, tuple } from '../../../core/shapes.ts'
import { decodeWrite } from '../encoding.ts'
import { type Answer, accepted, ballot, bounds } from '../messages.ts'
import type { Replica } from '../replica.ts'
import { kinds, partsOfRow, rowOf, rowsOf } from '../rows.ts'
import type { Verifier } from '../verifier.ts'
import { knows, type SiblingSet, type WriteId } from '../version.ts'
import { type Accepted, type Ballot, compareBallots, noBallot } from './ballot.ts'

export interface AcceptorDeps {
  table: Table
  replica: Replica
  verifier: Verifier
}

export class Acceptor {
  readonly #deps: AcceptorDeps
  /** Accepted writes that are not known to be in their record, by key. */
  readonly #unissued = new Map<string, WriteId>()

  constructor(deps: AcceptorDeps) {
    this.#deps = deps
    for (const [row, bytes] of rowsOf(deps.table, kinds.promise)) {
      const [, accepted] = promises.decode(bytes)
      const { key } = partsOfRow(row)
      const [, acceptedWrite] = accepted ?? []
      if (acceptedWrite) this.#unissued.set(key, decodeWrite(acceptedWrite).id)
    }
    for (const key of [...this.#unissued.keys()]) this.noticed(key, deps.replica.read(key)?.set)
  }

  /** Promises to accept nothing below this ballot. The answer carries the local record and the last accepted write. */
  prepare(key: string, ballot: Ballot): Promise<Answer> {
    return this.#deps.replica.exclusively(key, async () => {
      const [promised, accepted] = this.#read(key)
      if (compareBallots(ballot, promised) <= 0) return { type: 'outbid', ballot: promised }

      // If the accepted write is in the record already, report only its ballot. The proposer need not complete that
      // write, but the ballot must still outrank writes that were accepted earlier.
      let reported = accepted
      if (accepted && !this.#unissued.has(key)) {
        const [acceptedBallot] = accepted
        reported = [acceptedBallot, null]
      }
      await this.#write(key, ballot, reported)
      return { type: 'promised', set: this.#deps.replica.bytesOf(key) ?? null, accepted: reported ?? null }
    })
  }

  /**
   * Accepts a write, unless a higher ballot was promised. Throws RECORD_INVALID for a write that its author did not
   * sign.
   */
  accept(key: string, ballot: Ballot, bytes: Uint8Array): Promise<Answer> {
    return this.#deps.replica.exclusively(key, async () => {
      const [promised] = this.#read(key)
      if (compareBallots(ballot, promised) < 0) return { type: 'outbid', ballot: promised }

      const write = decodeWrite(bytes)
      this.#deps.verifier.check(write)

      await this.#write(key, ballot, [ballot, bytes])
      this.#unissued.set(key, write.id)
      return { type: 'done', isDone: true }
    })
  }

  /**
   * Called with a record's current state. Once the record has the accepted write, `prepare` stops reporting the write.
   */
  noticed(key: string, set: SiblingSet | undefined): void {
    const id = this.#unissued.get(key)
    if (id !== undefined && set && knows(set, id)) this.#unissued.delete(key)
  }

  #read(key: string): [promised: Ballot, accepted: Accepted | undefined] {
    const row = this.#deps.table.get(rowOf(kinds.promise, partitionOf(key), key))
    if (!row) return [noBallot, undefined]
    const [promised, accepted] = promises.decode(row)
    return [promised, accepted ?? undefined]
  }

  async #write(key: string, promised: Ballot, accepted: Accepted | undefined): Promise<void> {
    const row = rowOf(kinds.promise, partitionOf(key), key)
    await this.#deps.table.write([{ put: row, value: promises.encode([promised, accepted ?? null]) }])
  }
}

/** The stored row: the promised ballot and the accepted write. */
const promises = message(tuple<readonly [Ballot, Accepted | null]>('promise', ballot, accepted), bounds)
