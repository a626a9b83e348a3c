// An alias maps a *sealed* (encrypted) block to the local plaintext from which this machine can recreate it. A reader
// of a private folder stores only the plaintext, under a separate *hidden* CID, and encrypts it when another machine
// asks. Each alias was checked against the ciphertext when it was added. Garbage collection follows aliases, so
// whatever keeps a sealed block also keeps its plaintext.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { codecs, isSealed } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { sealedCid } from '../../core/sealed.ts'

export interface Alias {
  /** The CID, with the raw codec, under which the plaintext is stored. */
  hidden: CID
  keyId: string
}

const keyIdBytes = 12

export class Aliases {
  readonly #log: Log
  readonly #table: Table
  readonly #pause: () => Promise<void>
  /** Aliases that have been added but not yet written to the table. */
  readonly #unwritten = new Map<string, Alias>()
  /** The running write of one batch. All flushes share it. */
  #writing: Promise<void> | undefined

  constructor(table: Table, pause: () => Promise<void>, log: Log) {
    this.#log = log
    this.#pause = pause
    this.#table = table
  }

  get(sealed: CID): Alias | undefined {
    if (!isSealed(sealed) || sealed.code !== codecs.raw) return undefined

    const row = rowOf(sealed)
    const unwritten = this.#unwritten.get(row)
    if (unwritten) return unwritten

    const value = this.#table.get(row)
    return value && decode(value)
  }

  /** The alias is visible to `get` at once, and written by the next `flush`. */
  add(sealed: CID, alias: Alias): void {
    if (this.get(sealed)?.hidden.equals(alias.hidden)) return
    this.#unwritten.set(rowOf(sealed), alias)

    // A flush copies all pending keys, so starting one for every alias of a backlog would take quadratic time.
    if (this.#unwritten.size >= limits.tableBatchMax && !this.#writing)
      this.flush().catch(logged(this.#log, 'store the names of encrypted blocks'))
  }

  /** Writes the pending aliases. They are durable with the next commit, and so before any root that needs them. */
  async flush(): Promise<void> {
    const rows = [...this.#unwritten.keys()]
    while (rows.some((row) => this.#unwritten.has(row))) {
      this.#writing ??= this.#write().finally(() => {
        this.#writing = undefined
      })
      await this.#writing
    }
  }

  /** The sealed CIDs in the table for which `matches` is true. Yields to other work between batches. */
  async where(matches: (sealed: CID) => boolean, { signal }: Abortable): Promise<CID[]> {
    const found: CID[] = []
    let from = ''

    for (;;) {
      const rows = Array.from(this.#table.range({ from, limit: limits.tableBatchMax }), ([row]) => row)
      if (rows.length === 0) return found

      const cids = rows.map((row) => sealedCid(Buffer.from(row, 'base64url')))
      found.push(...cids.filter(matches))
      // Continue just after the last row: '!' sorts before every character of base64url.
      from = `${rows.at(-1)}!`

      await this.#pause()
      signal?.throwIfAborted()
    }
  }

  async remove(sealed: readonly CID[]): Promise<void> {
    await this.#table.write(sealed.map((cid) => ({ delete: rowOf(cid) })))
  }

  async #write(): Promise<void> {
    const batch = [...this.#unwritten.entries().take(limits.tableBatchMax)]
    const operations = batch.map(([row, alias]): TableOperation => ({ put: row, value: encode(alias) }))

    await this.#table.write(operations, { isDeferred: true })
    for (const [row] of batch) this.#unwritten.delete(row)
  }
}

function rowOf({ multihash }: CID): string {
  return Buffer.from(multihash.digest).toString('base64url')
}

function encode({ hidden, keyId }: Alias): Uint8Array {
  return Buffer.concat([Buffer.from(keyId, 'base64url'), hidden.multihash.bytes])
}

function decode(value: Uint8Array): Alias {
  const hidden = CID.createV1(codecs.raw, Digest.decode(new Uint8Array(value.subarray(keyIdBytes))))
  return { hidden, keyId: Buffer.from(value.subarray(0, keyIdBytes)).toString('base64url') }
}
