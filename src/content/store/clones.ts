// Which blocks lie in which clones. A clone is a copy of a user's file that shares its bytes with it until the file is changed. It
// holds many blocks, and goes when none of them lies there any more. Where only some have left, that is noted, and `tidyClones`
// decides whether the rest is worth its room.
import type { OrderedMap } from './ordered-map.ts'

/** A clone that some of its blocks have left. */
export interface Thinned {
  fileId: string
  /** True if something in it is needed by nobody, and so must not stay. */
  isUnneeded: boolean
  /** True if something in it could not be read. Whatever is neither is kept elsewhere by now. */
  isLost: boolean
}

/** Changed within transactions of the catalog only. */
export class Clones {
  readonly #map: OrderedMap

  constructor(map: OrderedMap) {
    this.#map = map
  }

  add(fileId: string, key: Uint8Array): void {
    void this.#map.put(blockKey(fileId, key), none)
  }

  leave(key: Uint8Array, thinned: Thinned): void {
    void this.#map.remove(blockKey(thinned.fileId, key))
    this.note(thinned)
  }

  /** It has bytes that the catalog does not list. */
  note({ fileId, isUnneeded, isLost }: Thinned): void {
    const note = noteKey(fileId)
    const before = this.#map.get(note)?.[0]
    const now = (before ?? 0) | (isUnneeded ? unneeded : 0) | (isLost ? lost : 0)
    if (now !== before) void this.#map.put(note, Uint8Array.of(now))
  }

  has(fileId: string): boolean {
    return Array.from(this.#map.getRange({ ...boundsOf(fileId), limit: 1 })).length > 0
  }

  /** The keys of the blocks in a clone. */
  of(fileId: string): Uint8Array[] {
    return Array.from(this.#map.getRange(boundsOf(fileId)), ({ key }) => new Uint8Array(key.subarray(idLength)))
  }

  thinned(): Thinned[] {
    return Array.from(this.#map.getRange({ end: firstBlock }), ({ key, value }) => ({
      fileId: Buffer.from(key.subarray(1)).toString(),
      isUnneeded: (value[0]! & unneeded) !== 0,
      isLost: (value[0]! & lost) !== 0,
    }))
  }

  /** Somebody has looked at it. */
  looked(fileId: string): void {
    void this.#map.remove(noteKey(fileId))
  }
}

const idLength = 12
const none = new Uint8Array(1)
/** What a note says, as bits. */
const [unneeded, lost] = [1, 2]
/** Notes come before all clones: ids are text. */
const firstBlock = Uint8Array.of(1)

function noteKey(fileId: string): Uint8Array {
  return Buffer.concat([Uint8Array.of(0), Buffer.from(fileId)])
}

function blockKey(fileId: string, key: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(fileId), key])
}

function boundsOf(fileId: string): { start: Uint8Array; end: Uint8Array } {
  const [start, end] = [Buffer.from(fileId), Buffer.from(fileId)]
  end[idLength - 1]!++
  return { start, end }
}
