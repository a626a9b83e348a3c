// Sends one edit of a folder directly to other machines, with the blocks that they need to apply it. pushes.ts decides
// which edits are sent, and to whom.
import type { CID } from 'multiformats/cid'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import type { PeerId } from '../../core/peer.ts'
import { nodesSince } from '../commits/stagers.ts'
import { stageAnswers, stageRequests } from '../commits/staging.ts'
import { folderLimits } from '../limits.ts'
import type { Edited } from '../state/state.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

/** The limit for a whole request: the content, and as much again for the changed nodes of the file list. */
const requestBytesMax = 2 * folderLimits.pushBytesMax

/** The pushed edits since the last checkpoint. */
export interface Series {
  /** The bytes that this machine has pushed in this series. */
  sentBytes: number
  /** This machine has pushed an edit in this series, and so is responsible for the checkpoint. */
  hasOwnEdit: boolean
  /** The number of pushes that still lack a receipt. */
  unanswered: number
  cancelTimer: () => void
}

export class PushSender {
  readonly #folder: OwningFolder
  readonly #deps: ReplicationDeps
  readonly #set: FolderSet

  constructor(folder: OwningFolder, deps: ReplicationDeps, set: FolderSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
  }

  /** Throws unless every target has given a receipt. Counts the bytes and the answer in `series`. */
  async send({ before, after, contents, contentBytes }: Edited, targets: PeerId[], series: Series): Promise<void> {
    const { state, options } = this.#folder
    const { store, staging } = this.#deps

    const blocks = await this.#set.blocksOf(contents, {})
    const ungrouped = blocks.filter((cid) => !this.#set.groupOf(cid))
    const unstored = ungrouped.filter((cid) => !store.has(cid))
    await this.#copyIntoStore(unstored, contentBytes)

    const nodes = await nodesSince(state.nodes, after.state.top, before.state.top)
    const cids = [...ungrouped, ...nodes, after.cid]
    const sizeBytes = cids.reduce((sum, cid) => sum + (store.sizeOf(cid) ?? 0), 0)
    if (sizeBytes > requestBytesMax)
      throw new Error('the edit and its changes to the file list are too large to send directly')
    series.sentBytes += sizeBytes

    const request = stageRequests.encode({
      id: options.id,
      manifests: [],
      contentBytes,
      mayUseReserve: false,
      blocks: await Promise.all(cids.map(async (cid) => ({ cid, bytes: await store.unverified(cid) }))),
      edit: { base: before.cid, state: after.cid },
    })

    const push = async (peer: PeerId): Promise<void> => {
      const answer = await staging!.call(peer, request, { timeoutMs: folderLimits.receiptMs })
      const { receipt } = stageAnswers.decode(answer)
      if (!after.cid.equals(receipt)) throw new Error(`${peer} did not confirm that it has stored the edit`)
    }
    await Promise.all(targets.map(push))
    series.unanswered--
  }

  /**
   * Copies content that exists only as a file on disk into the store: the checkpoint needs it, and the next edit of the
   * file would destroy it. The edit's garbage collection root protects the copy until the checkpoint.
   */
  async #copyIntoStore(blocks: readonly CID[], sizeBytes: number): Promise<void> {
    if (blocks.length === 0) return

    const { store, headroom } = this.#deps
    using _room = await headroom?.roomOf(this.#folder.options.id).claim(sizeBytes)
    using lease = store.lease('a pushed edit')
    await using writer = store.writer(lease)
    for (const cid of blocks) await writer.put(await this.#set.readable.get(cid))
    await writer.flush()
  }
}
