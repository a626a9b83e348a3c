// The index of which blocks are stored in which clones. A clone is a copy of a user's file that shares disk space with
// it until the file is changed. It holds many blocks, and is deleted when the catalog lists none of them in it. When a
// block is unlisted from a clone, the clone gets a *note* with flags, and `tidyClones` decides whether the remaining
// blocks justify its space. Packs (files of small blocks) are indexed in the same way.
import type { OrderedMap } from './ordered-map.ts'

/** A clone that contains blocks which the catalog no longer lists in it. */
export interface Thinned {
  fileId: string
  /** True if the clone contains garbage, whose bytes must be removed from the disk. */
  isUnneeded: boolean
  /** True if a block in the clone was unreadable. With neither flag, the unlisted blocks have moved elsewhere. */
  isLost: boolean
}

/** Changed within transactions of the catalog only. */
export class Clones {
  readonly #map: OrderedMap

  constructor(map: OrderedMap) {
    this.#map = map
  }

  add(fileId: string, key: Uint8Array): void {
    void this.#map.put(blockKey(fileId, key), placeholderValue)
  }

  /** Records that a block is no longer stored in a clone. */
  leave(key: Uint8Array, thinned: Thinned): void {
    void this.#map.remove(blockKey(thinned.fileId, key))
    this.note(thinned)
  }

  /** Flags a clone as containing bytes that the catalog does not list. */
  note({ fileId, isUnneeded, isLost }: Thinned): void {
    const note = noteKey(fileId)
    const oldFlags = this.#map.get(note)?.[0]

    let flags = oldFlags ?? 0
    if (isUnneeded) flags |= unneededFlag
    if (isLost) flags |= lostFlag
    if (flags !== oldFlags) void this.#map.put(note, Uint8Array.of(flags))
  }

  has(fileId: string): boolean {
    return Array.from(this.#map.getRange({ ...boundsOf(fileId), limit: 1 })).length > 0
  }

  /** The keys of the blocks in a clone. */
  of(fileId: string): Uint8Array[] {
    return Array.from(this.#map.getRange(boundsOf(fileId)), ({ key }) => new Uint8Array(key.subarray(idLength)))
  }

  thinned(): Thinned[] {
    return Array.from(this.#map.getRange({ end: firstBlockKey }), ({ key, value }) => ({
      fileId: Buffer.from(key.subarray(1)).toString(),
      isUnneeded: (value[0]! & unneededFlag) !== 0,
      isLost: (value[0]! & lostFlag) !== 0,
    }))
  }

  /** Clears a clone's flags once `tidyClones` has handled it. */
  clearNote(fileId: string): void {
    void this.#map.remove(noteKey(fileId))
  }
}

const idLength = 12
const placeholderValue = new Uint8Array(1)
/** The flag bits in the value of a note. */
const unneededFlag = 1
const lostFlag = 2
/** Keys of notes begin with a zero byte, so they sort before keys of blocks, which begin with a textual file ID. */
const firstBlockKey = Uint8Array.of(1)

function noteKey(fileId: string): Uint8Array {
  return Buffer.concat([Uint8Array.of(0), Buffer.from(fileId)])
}

function blockKey(fileId: string, key: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(fileId), key])
}

/** The range of all keys that begin with this file ID. It ends at the ID with its last byte incremented. */
function boundsOf(fileId: string): { start: Uint8Array; end: Uint8Array } {
  const start = Buffer.from(fileId)
  const end = Buffer.from(fileId)
  end[idLength - 1]!++
  return { start, end }
}
