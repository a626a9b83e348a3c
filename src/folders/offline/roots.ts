// The garbage collection roots that protect the selected files of a folder without a directory. They are separate
// lists, because a root that pointed into the map would keep the files' earlier versions too.
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../core/block.ts'
import { encodeCbor } from '../../core/cbor.ts'
import type { StateDeps } from '../state/deps.ts'
import { offlineLimits } from './limits.ts'

type Store = StateDeps['store']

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
  readonly #changed = new Set(this.#lists.keys())

  constructor(store: Store, id: string) {
    this.#store = store
    this.#prefix = prefixOf(id)
  }

  get(path: string): CID {
    return cidOf(this.#lists[listOf(path)]!.get(path)!)
  }

  set(path: string, cid: CID | undefined): void {
    const at = listOf(path)
    const list = this.#lists[at]!
    if (cid) list.set(path, Buffer.from(cid.bytes).toString('base64'))
    else if (!list.delete(path)) return
    this.#changed.add(at)
  }

  /** Stores the changed lists as roots. It also keeps the map of `state`, to compare the next state with. */
  async save(state: CID | undefined): Promise<void> {
    const { pins } = this.#store
    using lease = this.#store.lease('files for offline use')
    await using writer = this.#store.writer(lease)

    const roots = new Map([['state', state]])
    for (const at of this.#changed) {
      const cids = [...this.#lists[at]!.values()].sort().map(cidOf)
      const block = cids.length > 0 ? Block.of(codecs.dagCbor, encodeCbor(cids)) : undefined
      if (block) await writer.put(block)
      roots.set(`${at}`, block?.cid)
    }
    await writer.flush()

    const changed = [...roots].filter(([name, cid]) => `${pins.kept(this.#prefix + name)}` !== `${cid}`)
    const edits = changed.map(([name, root]) => ({ name: this.#prefix + name, root, metadataOnly: name === 'state' }))
    if (edits.length > 0) await pins.change({ edits, reason: { kind: 'cache' } })
    this.#changed.clear()
  }
}

const listOf = (path: string): number =>
  Buffer.from(path).reduce((sum, byte) => (sum * 31 + byte) % offlineLimits.lists, 0)
const cidOf = (text: string): CID => CID.decode(Buffer.from(text, 'base64'))
