// The garbage collection roots that protect the selected files of a folder without a directory. They are separate
// lists, because a root that pointed into the map would keep the files' earlier versions too.
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../core/block.ts'
import { encodeCbor } from '../../core/cbor.ts'
import type { StateDeps } from '../state/deps.ts'
import { offlineLimits } from './limits.ts'

type Store = StateDeps['store']
type RootEdit = { name: string; root: CID | undefined; metadataOnly: boolean }

const prefixOf = (id: string): string => `folder-offline/${id}/`

export async function dropOfflineRoots(pins: Store['pins'], id: string): Promise<void> {
  await pins.release(pins.names(prefixOf(id)), { kind: 'cache' })
}

/** The state for which the roots were last saved. */
export const offlineState = (pins: Store['pins'], id: string): CID | undefined => pins.kept(`${prefixOf(id)}state`)

/** Starts empty; the first `save` replaces all earlier roots. */
export class OfflineRoots {
  readonly #store: Store
  readonly #prefix: string
  /** Each list maps paths to CIDs. The CIDs are base64 strings, which take far less memory than CID objects. */
  readonly #lists = Array.from({ length: offlineLimits.lists }, () => new Map<string, string>())
  readonly #changedLists = new Set(this.#lists.keys())

  constructor(store: Store, id: string) {
    this.#store = store
    this.#prefix = prefixOf(id)
  }

  get(path: string): CID {
    return cidOf(this.#lists[listIndexOf(path)]!.get(path)!)
  }

  set(path: string, cid: CID | undefined): void {
    const listIndex = listIndexOf(path)
    const list = this.#lists[listIndex]!

    if (!cid && !list.has(path)) return

    if (cid) list.set(path, Buffer.from(cid.bytes).toString('base64'))
    else list.delete(path)
    this.#changedLists.add(listIndex)
  }

  /** Stores the changed lists as roots. It also keeps the map of `state`, to compare the next state with. */
  async save(state: CID | undefined): Promise<void> {
    const { pins } = this.#store
    using lease = this.#store.lease('files for offline use')
    await using writer = this.#store.writer(lease)

    const roots = new Map([['state', state]])
    for (const listIndex of this.#changedLists) {
      const cids = [...this.#lists[listIndex]!.values()].sort().map(cidOf)
      const block = cids.length > 0 ? Block.of(codecs.dagCbor, encodeCbor(cids)) : undefined
      if (block) await writer.put(block)
      roots.set(`${listIndex}`, block?.cid)
    }
    await writer.flush()

    const edits = this.#editsFor(roots)
    if (edits.length > 0) await pins.change({ edits, reason: { kind: 'cache' } })
    this.#changedLists.clear()
  }

  /** The edits for those roots that differ from the stored ones. An undefined root is released. */
  #editsFor(roots: ReadonlyMap<string, CID | undefined>): RootEdit[] {
    const edits: RootEdit[] = []
    for (const [shortName, root] of roots) {
      const name = this.#prefix + shortName
      const isUnchanged = this.#store.pins.kept(name)?.toString() === root?.toString()
      if (!isUnchanged) edits.push({ name, root, metadataOnly: shortName === 'state' })
    }
    return edits
  }
}

/** Hashes a path to the index of its list. */
function listIndexOf(path: string): number {
  let index = 0
  for (const byte of Buffer.from(path)) index = (index * 31 + byte) % offlineLimits.lists
  return index
}

const cidOf = (text: string): CID => CID.decode(Buffer.from(text, 'base64'))
