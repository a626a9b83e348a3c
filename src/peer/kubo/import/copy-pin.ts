// Copies one pin from Kubo, and pins it once no block is missing. Only the file tree may arrive in part, since it has
// no CID that others rely on.
import { CID } from 'multiformats/cid'
import type { LeftBehind } from '../../../api/kubo-import.ts'
import { Slots } from '../../../base/slots.ts'
import { limits } from '../../../core/limits.ts'
import { pinContent } from '../../ground/pins/pins.ts'
import type { RpcDeps } from '../deps.ts'
import { DagReader, type DagReaderDeps, faultOf } from './dag-reader.ts'
import { copyFileTree } from './file-tree.ts'
import { importLimits } from './limits.ts'
import type { WantedPin } from './plan.ts'

interface CopierDeps extends Pick<RpcDeps, 'store' | 'pinning' | 'publishing'>, Omit<DagReaderDeps, 'largePins'> {}

export class PinCopier {
  readonly #deps: CopierDeps
  readonly #largePins = new Slots(importLimits.largePinsAtOnce)

  constructor(deps: CopierDeps) {
    this.#deps = deps
  }

  /** The file tree is pinned without the entries in `left`, and then has another CID. Throws as `DagReader` does. */
  async copy(
    pin: WantedPin,
    { publishes, signal }: { publishes: boolean; signal: AbortSignal },
  ): Promise<{ copied: WantedPin; left: LeftBehind[] }> {
    const { store, pinning, publishing } = this.#deps
    const { label, copies, expiresMs } = pin
    const request = { copies, expiresMs, defaultLabel: label, isOwn: true }

    using lease = store.lease('import', { isForPin: true })
    await using writer = store.writer(lease)
    using reader = new DagReader({ ...this.#deps, largePins: this.#largePins }, writer, signal)
    const { root, left, size } = await read(reader, pin)

    // The blocks of a small pin are committed in the same transaction as its root.
    const sharesCommit = !publishes && size !== undefined && size.dagBytes <= limits.smallPinBytesMax
    if (!sharesCommit) await writer.flush({ signal })

    if (publishes) await publishing.publishSupplied(root, request, signal)
    else await pinContent(pinning(), root, request, { ...size, signal, ...(sharesCommit && { writer }) })

    return { copied: { ...pin, cid: root.toString() }, left }
  }
}

/** `size` is absent if the reader has also read blocks that are not below the root. */
async function read(
  reader: DagReader,
  { cid, isFileTree }: WantedPin,
): Promise<{ root: CID; left: LeftBehind[]; size?: { dagBytes: number; blocks: number } }> {
  const root = CID.parse(cid)

  try {
    await reader.readDag(root)
    return { root, left: [], size: { dagBytes: reader.sizeBytes, blocks: reader.blocks } }
  } catch (error) {
    if (!isFileTree || !faultOf(error)) throw error
    return await copyFileTree(reader, root)
  }
}
