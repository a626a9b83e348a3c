// The part of a simulated disk that holds the blocks of a store, as somebody sees it who takes the disk out and reads every
// byte: what is durable there and true to its hash, and what is pinned. It can rot, and lose what it had, while the store
// that runs on it knows nothing; it never repairs anything.

import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { textOf } from '../../base/bytes.ts'
import { codecs, matches } from '../../core/block.ts'
import { decodeEntry } from '../../content/store/entry.ts'
import { tagOf } from '../../content/store/file-ids.ts'
import { inlineKey } from '../../content/store/inline-blocks.ts'
import { MemoryDisk } from '../../content/store/memory-disk.ts'

export class BlockDisk {
  readonly memory = new MemoryDisk()
  /** By the very bytes: hashing everything again at every look would take most of a run. */
  readonly #true = new WeakMap<Uint8Array, boolean>()
  /** What was found since the last change: everybody's disk is looked at every second. */
  #found = { changes: 0, held: new Map<CID, boolean>(), pinned: new Map<CID, boolean>() }

  /** True if the block is durable, and its bytes are right. */
  holds(cid: CID): boolean {
    return remembered(this.#sinceChange().held, cid, () => this.#holds(cid))
  }

  #holds(cid: CID): boolean {
    const name = textOf(cid.multihash.bytes)
    const bytes = this.#bytesOf(name)
    if (!bytes) return false
    const known = this.#true.get(bytes)
    if (known !== undefined) return known
    const isTrue = matches(cid, bytes)
    this.#true.set(bytes, isTrue)
    return isTrue
  }

  /** The block's bytes, if it is held. */
  read(cid: CID): Uint8Array | undefined {
    return this.holds(cid) ? this.#bytesOf(textOf(cid.multihash.bytes))!.slice() : undefined
  }

  /** All blocks that are held, as raw CIDs. `except`: multihashes to leave out, as text. */
  held(except?: ReadonlySet<string>): CID[] {
    const cidOf = (name: string) => CID.createV1(codecs.raw, Digest.decode(Buffer.from(name, 'latin1')))
    const names = [...this.#map('index').keys()].filter((name) => !except?.has(name))
    return names.map(cidOf).filter((cid) => this.#holds(cid))
  }

  isPinned(root: CID): boolean {
    const look = () => this.#map('pins').has(textOf(CID.createV1(root.code, root.multihash).bytes))
    return remembered(this.#sinceChange().pinned, root, look)
  }

  /** Returns a function that puts the disk back to what is durable now. No store may be open on it then. */
  snapshot(): () => void {
    const { memory } = this
    const [maps, files] = [copyOf(memory.maps), new Map(memory.files)]
    return () => {
      memory.maps.clear()
      memory.files.clear()
      for (const [name, map] of copyOf(maps)) memory.maps.set(name, map)
      for (const [name, file] of files) memory.files.set(name, file)
      memory.changes++
    }
  }

  /** These blocks are gone or have rotted, and the catalog believes that they are there. */
  lose(cids: readonly CID[]): void {
    for (const cid of cids) this.#garble(textOf(cid.multihash.bytes))
  }

  /** Every block is gone, and the catalog believes that they are all there. */
  loseAll(): void {
    for (const name of this.#map('index').keys()) this.#garble(name)
    this.memory.files.clear()
    this.memory.changes++
  }

  /** An added disk dies with all its files. */
  kill(path: string): void {
    const { volumes, files, unnamed } = this.memory
    const volume = volumes.get(path)!
    volume.fault = 'dead'
    for (const map of [files, unnamed])
      for (const fileId of map.keys()) if (tagOf(fileId) === volume.tag) map.delete(fileId)
    this.memory.changes++
  }

  /** True if the durable catalog places the block on this added disk. */
  isOn(path: string, cid: CID): boolean {
    const place = this.#placeOf(textOf(cid.multihash.bytes))
    return place !== undefined && tagOf(place.fileId) === this.memory.volumes.get(path)!.tag
  }

  /** True while the store may see what is not durable yet. */
  get isCommitting(): boolean {
    return this.memory.underway.size > 0
  }

  // In place: a running store has the same bytes before it. Those of a file it may have from whoever wrote them: a copy.
  #garble(name: string): void {
    const bytes = this.#bytesOf(name)
    if (!bytes) return
    const { fileId, offset = 0 } = this.#placeOf(name) ?? {}
    const file = fileId === undefined ? undefined : this.memory.files.get(fileId)
    const rotten = file ? Uint8Array.from(file.bytes) : bytes
    for (let at = 0; at < bytes.byteLength; at += 16) rotten[offset + at]! ^= 0xff
    this.#true.delete(rotten)
    this.memory.changes++
    if (file) this.memory.files.set(file.fileId, { ...file, bytes: rotten })
  }

  #bytesOf(name: string): Uint8Array | undefined {
    const place = this.#placeOf(name)
    const file = place && this.memory.files.get(place.fileId)?.bytes
    if (place) return place.offset === undefined ? file : file?.subarray(place.offset, place.offset + place.sizeBytes)
    const stored = this.#map('index').get(name)
    const entry = stored && decodeEntry(stored)
    if (entry?.kind !== 'inline') return undefined
    return this.#map('inline').get(textOf(inlineKey(Buffer.from(name, 'latin1'), entry)))
  }

  #placeOf(name: string): { fileId: string; sizeBytes: number; offset?: number } | undefined {
    const entry = this.#map('index').get(name)
    const decoded = entry && decodeEntry(entry)
    return decoded && 'fileId' in decoded ? decoded : undefined
  }

  #map(name: string): Map<string, Uint8Array> {
    return (this.memory.maps.get(name) as Map<string, Uint8Array> | undefined) ?? new Map()
  }
  #sinceChange() {
    const { changes } = this.memory
    if (this.#found.changes !== changes) this.#found = { changes, held: new Map(), pinned: new Map() }
    return this.#found
  }
}

/** With the bytes, since rot changes those in place. */
function copyOf(maps: MemoryDisk['maps']): MemoryDisk['maps'] {
  const copied = (value: unknown): unknown => (value instanceof Uint8Array ? Uint8Array.from(value) : value)
  return new Map(
    Array.from(maps, ([name, map]) => [name, new Map(Array.from(map, ([key, value]) => [key, copied(value)]))]),
  )
}

function remembered(known: Map<CID, boolean>, cid: CID, look: () => boolean): boolean {
  const before = known.get(cid)
  if (before !== undefined) return before
  const now = look()
  known.set(cid, now)
  return now
}
