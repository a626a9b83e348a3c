// Finds what a commit takes out of the file tree, and starts a grace period for it on every member that is online. Only
// those items are kept, since keeping each root would also keep every version of the directories above them.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { diffEntries, isSameContent } from '../../../content/files/read/diff.ts'
import { codecs } from '../../../core/block.ts'
import { isUnanswered } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import type { RpcDeps } from '../deps.ts'
import { fileTreeLimits } from '../limits.ts'
import { typeOf } from './lookup.ts'

interface Item {
  cid: CID
  tsize: number
}

interface Displaced extends Item {
  /** False if a newer version has taken its place. */
  isRemoved: boolean
}

/**
 * Call it while `before` is still pinned. Returns false if that root must not skip the trash: no machine that has it has
 * agreed to keep the items, or one of its holders is absent.
 */
export async function spareDisplaced(
  deps: RpcDeps,
  { before, after, signal }: Abortable & { before: CID; after: CID },
): Promise<boolean> {
  const comparison = new TreeComparison(deps.readable, { signal })
  await comparison.compare({ cid: before, tsize: 0 }, after)
  const displaced = comparison.displaced()
  if (displaced.length === 0) return !(await hasAbsentHolder(deps, before, { signal }))

  const removed = displaced.filter(({ isRemoved }) => isRemoved).map(({ cid }) => cid)
  await deps.needOnline().components.servedContent.withholdRemoved(removed, { signal })

  const parts = displaced.length > fileTreeLimits.sparedItemsMax ? [before] : displaced.map(({ cid }) => cid)
  const sizeBytes = displaced.reduce((sum, { tsize }) => sum + tsize, 0)
  const [elsewhere] = await Promise.all([
    clusterPins(deps.pinning())?.spareElsewhere(before, { parts, sizeBytes, signal }),
    deps.store.spareRemoved(parts, sizeBytes),
  ])
  const isSpared = elsewhere?.isWhole === true || deps.store.pins.get(before) !== undefined
  return isSpared && !(await hasAbsentHolder(deps, before, { failed: elsewhere?.failed, signal }))
}

/**
 * Such a holder learns of no removal until it returns, so only the trash keeps its copy of what is removed now or later.
 * It may still be asked for a copy of the later roots, but accepts none, so an absence puts one root there.
 */
async function hasAbsentHolder(
  deps: RpcDeps,
  root: CID,
  { failed = [], signal }: Abortable & { failed?: readonly PeerId[] | undefined },
): Promise<boolean> {
  const pins = clusterPins(deps.pinning())
  const members = pins ? deps.needOnline().components.members.members() : []
  const absent = new Set([...failed, ...members.filter(({ liveness }) => liveness !== 'alive').map(({ peer }) => peer)])
  if (!pins || absent.size === 0) return false

  try {
    return (await pins.recordedHolders(root, { signal })).some((peer) => absent.has(peer))
  } catch (error) {
    if (!isUnanswered(error)) throw error
    return true
  }
}

/** It reads only the directories on changed paths, and fetches nothing. */
class TreeComparison {
  readonly #reader: BlockReader
  readonly #options: Abortable
  readonly #left: Displaced[] = []
  /** By `keyOfNode`. An entry that has left one path and arrived at another was only moved. */
  readonly #arrived = new Set<string>()

  constructor(reader: BlockReader, options: Abortable) {
    this.#reader = reader
    this.#options = options
  }

  displaced(): Displaced[] {
    return this.#left.filter(({ cid }) => !this.#arrived.has(keyOfNode(cid)))
  }

  async compare(before: Item, after: CID): Promise<void> {
    if (isSameContent(before.cid, after)) return

    try {
      const wasDirectory = await this.#isDirectory(before.cid)
      const isDirectory = await this.#isDirectory(after)
      if (wasDirectory && isDirectory) await this.#compareEntries(before.cid, after)
      else this.#left.push({ ...before, isRemoved: wasDirectory !== isDirectory })
    } catch {
      // What cannot be compared is kept whole.
      this.#options.signal?.throwIfAborted()
      this.#left.push({ ...before, isRemoved: false })
    }
  }

  async #compareEntries(before: CID, after: CID): Promise<void> {
    const reader = this.#reader

    for await (const [old, now] of diffEntries({ reader, root: before }, { reader, root: after }, this.#options)) {
      if (now) this.#arrived.add(keyOfNode(now.cid))

      if (old && now) await this.compare(old, now.cid)
      else if (old) this.#left.push({ ...old, isRemoved: true })
    }
  }

  async #isDirectory(cid: CID): Promise<boolean> {
    return cid.code === codecs.dagPb && typeOf(await this.#reader.get(cid, this.#options)) === 'directory'
  }
}
