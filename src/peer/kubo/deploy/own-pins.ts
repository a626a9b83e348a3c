// Remembers which pins of an open peer a deploy key has made. There a pin is a publication, so the key may remove no
// other. Pinning again renews a pin's time, so the pin stops being the key's once somebody else has pinned it too.
import type { CID } from 'multiformats/cid'
import type { Store } from '../../../content/store/open.ts'
import type { Table } from '../../../core/ports.ts'

export class OwnPins {
  readonly #store: Store
  readonly #table: Table

  constructor(store: Store) {
    this.#store = store
    this.#table = store.table('key-pins')
  }

  isOthers(keyId: string, root: CID): boolean {
    if (!this.#store.pins.get(root)) return false

    return Buffer.from(this.#table.get(rowOf(root)) ?? []).toString() !== this.#markOf(keyId, root)
  }

  async note(keyId: string, roots: readonly CID[]): Promise<void> {
    if (roots.length === 0) return

    await this.#table.write(roots.map((root) => ({ put: rowOf(root), value: Buffer.from(this.#markOf(keyId, root)) })))
  }

  /** False if the pin is somebody else's. */
  async release(keyId: string, root: CID): Promise<boolean> {
    if (this.isOthers(keyId, root)) return false

    await this.#table.write([{ delete: rowOf(root) }], { isDeferred: true })
    return true
  }

  #markOf(keyId: string, root: CID): string {
    return `${keyId} ${this.#store.pins.get(root)?.addedMs}`
  }
}

function rowOf(root: CID): string {
  return root.toV1().toString()
}
