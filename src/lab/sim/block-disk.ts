// Direct access to the blocks on a simulated disk, bypassing the store. Checkers read which blocks are durable and
// match their hashes, and which roots are pinned. Faults corrupt or destroy blocks without the store's knowledge.
// Nothing here repairs a block.

import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { textOf } from '../../base/bytes.ts'
import { decodeEntry } from '../../content/store/entry.ts'
import { tagOf } from '../../content/store/file-ids.ts'
import { inlineKey } from '../../content/store/inline-blocks.ts'
import { MemoryDisk } from '../../content/store/memory-disk.ts'
import { codecs, matches } from '../../core/block.ts'

export class BlockDisk {
  readonly memory = new MemoryDisk()
  /** Results of hash checks, by buffer identity. Hashing all blocks at every check would take most of a run. */
  readonly #isIntact = new WeakMap<Uint8Array, boolean>()
  /** Results cached until the disk changes, since checkers inspect every disk after each step. */
  #cache = { changes: 0, held: new Map<CID, boolean>(), pinned: new Map<CID, boolean>() }

  /** True if the block is durable and matches its hash. */
  holds(cid: CID): boolean {
    return cached(this.#currentCache().held, cid, () => this.#holds(cid))
  }

  #holds(cid: CID): boolean {
    const hashText = textOf(cid.multihash.bytes)
    const bytes = this.#bytesOf(hashText)
    if (!bytes) return false

    const cachedResult = this.#isIntact.get(bytes)
    if (cachedResult !== undefined) return cachedResult

    const isIntact = matches(cid, bytes)
    this.#isIntact.set(bytes, isIntact)
    return isIntact
  }

  /** The block's bytes, if the block is durable and intact. */
  read(cid: CID): Uint8Array | undefined {
    return this.holds(cid) ? this.#bytesOf(textOf(cid.multihash.bytes))!.slice() : undefined
  }

  /** All durable, intact blocks, as raw CIDs. `except`: multihashes to leave out, as text. */
  held(except?: ReadonlySet<string>): CID[] {
    const cidOf = (hashText: string) => CID.createV1(codecs.raw, Digest.decode(Buffer.from(hashText, 'latin1')))
    const names = [...this.#table('index').keys()].filter((hashText) => !except?.has(hashText))
    return names.map(cidOf).filter((cid) => this.#holds(cid))
  }

  isPinned(root: CID): boolean {
    const compute = () => this.#table('pins').has(textOf(CID.createV1(root.code, root.multihash).bytes))
    return cached(this.#currentCache().pinned, root, compute)
  }

  /**
   * Returns a function that resets the disk to the data that is durable now. Close the disk's store before calling that
   * function.
   */
  snapshot(): () => void {
    const { memory } = this
    const maps = copyOf(memory.maps)
    const files = new Map(memory.files)

    return () => {
      memory.maps.clear()
      memory.files.clear()
      for (const [name, map] of copyOf(maps)) memory.maps.set(name, map)
      for (const [name, file] of files) memory.files.set(name, file)
      memory.changes++
    }
  }

  /** Corrupts these blocks. The catalog still lists them. */
  lose(cids: readonly CID[]): void {
    for (const cid of cids) this.#garble(textOf(cid.multihash.bytes))
  }

  /** Destroys every block. The catalog still lists them all. */
  loseAll(): void {
    for (const hashText of this.#table('index').keys()) this.#garble(hashText)
    this.memory.files.clear()
    this.memory.changes++
  }

  /** Marks an added data disk as dead, and deletes its block files. */
  kill(path: string): void {
    const { volumes, files, unnamed } = this.memory
    const volume = volumes.get(path)!
    volume.fault = 'dead'

    for (const map of [files, unnamed]) {
      for (const fileId of map.keys()) {
        if (tagOf(fileId) === volume.tag) map.delete(fileId)
      }
    }
    this.memory.changes++
  }

  /** True if the durable catalog places the block on this added disk. */
  isOn(path: string, cid: CID): boolean {
    const place = this.#placeOf(textOf(cid.multihash.bytes))
    return place !== undefined && tagOf(place.fileId) === this.memory.volumes.get(path)!.tag
  }

  /** True while a catalog transaction is in progress, during which the store may see data that is not durable yet. */
  get isCommitting(): boolean {
    return this.memory.underway.size > 0
  }

  /** Corrupts the stored bytes of a block, if the disk has it. */
  #garble(hashText: string): void {
    const bytes = this.#bytesOf(hashText)
    if (!bytes) return

    const place = this.#placeOf(hashText)
    const file = place && this.memory.files.get(place.fileId)
    if (file) {
      // Corrupt a copy, because the code that wrote the file may still use its buffer.
      const corruptedBytes = Uint8Array.from(file.bytes)
      invertSomeBytes(corruptedBytes, place.offset ?? 0, bytes.byteLength)
      this.memory.files.set(file.fileId, { ...file, bytes: corruptedBytes })
    } else {
      // Corrupt an inline block in place, so that a running store, which shares the buffer, sees the damage.
      invertSomeBytes(bytes, 0, bytes.byteLength)
      this.#isIntact.delete(bytes)
    }
    this.memory.changes++
  }

  /** A block's stored bytes, intact or not. They are in a file, in a part of a file, or inline in the catalog. */
  #bytesOf(hashText: string): Uint8Array | undefined {
    const place = this.#placeOf(hashText)
    if (place) {
      const file = this.memory.files.get(place.fileId)?.bytes
      if (place.offset === undefined) return file
      return file?.subarray(place.offset, place.offset + place.sizeBytes)
    }

    const stored = this.#table('index').get(hashText)
    const entry = stored && decodeEntry(stored)
    if (entry?.kind !== 'inline') return undefined
    return this.#table('inline').get(textOf(inlineKey(Buffer.from(hashText, 'latin1'), entry)))
  }

  #placeOf(hashText: string): { fileId: string; sizeBytes: number; offset?: number } | undefined {
    const entry = this.#table('index').get(hashText)
    const decoded = entry && decodeEntry(entry)
    return decoded && 'fileId' in decoded ? decoded : undefined
  }

  /** A table of the store's catalog. `index` lists every block, by its multihash as text. */
  #table(name: string): Map<string, Uint8Array> {
    return (this.memory.maps.get(name) as Map<string, Uint8Array> | undefined) ?? new Map()
  }

  #currentCache() {
    const { changes } = this.memory
    if (this.#cache.changes !== changes) this.#cache = { changes, held: new Map(), pinned: new Map() }
    return this.#cache
  }
}

/** Inverts every 16th byte of a range. */
function invertSomeBytes(bytes: Uint8Array, offset: number, length: number): void {
  for (let at = 0; at < length; at += 16) bytes[offset + at]! ^= 0xff
}

/**
 * A deep copy of the catalog's tables, including the byte arrays, since simulated corruption modifies them in place.
 */
function copyOf(maps: MemoryDisk['maps']): MemoryDisk['maps'] {
  const copied = (value: unknown): unknown => (value instanceof Uint8Array ? Uint8Array.from(value) : value)
  const copy: MemoryDisk['maps'] = new Map()
  for (const [name, map] of maps) {
    const entries = Array.from(map, ([key, value]) => [key, copied(value)] as const)
    copy.set(name, new Map(entries))
  }
  return copy
}

function cached(cache: Map<CID, boolean>, cid: CID, compute: () => boolean): boolean {
  const earlierResult = cache.get(cid)
  if (earlierResult !== undefined) return earlierResult

  const result = compute()
  cache.set(cid, result)
  return result
}
