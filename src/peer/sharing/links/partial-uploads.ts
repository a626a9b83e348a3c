// Lets an interrupted upload to a link resume. The whole chunks that have arrived are stored as a file of their own,
// the *partial*, which is in no folder. Like an unfinished fetch, it stays for a week unless its space is needed. The
// sender gets the partial's CID, and continues it only if the beginning of its file has the same CID.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import { logged, missingBlock } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { MiB } from '../../../base/quantities.ts'
import { type Added, addStream } from '../../../content/files/add/add.ts'
import { FileLayout } from '../../../content/files/unixfs/layout.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockStore, BlockWriter } from '../../../core/ports.ts'
import { type Inbox, type PartialFile, partialsMax } from './link-table.ts'

const { chunkBytes } = defaultProfile
/** A running upload is saved after this many chunks, so that it also resumes if this peer is killed. */
const checkpointChunks = (16 * MiB) / chunkBytes
/** Saving takes time in proportion to the partial, so a large one must first grow by this part. */
const checkpointPart = 1 / 64
/** After these failures there is no room for the partial, or no use. */
const finalCodes = new Set<string | undefined>(['LINK_FULL', 'LINK_ENDED', 'UPLOADS_FULL', 'STORE_FULL'])

/** The sender's side of an upload that can be resumed. */
export interface Resumption {
  /** The same in each attempt at one file. Other senders cannot guess it. */
  id: string
  /** Tells the sender that its file is accepted. True if it continues the partial, so that `content` is the rest. */
  offer(partial: Pick<PartialFile, 'cid' | 'sizeBytes'> | undefined): Promise<boolean>
  /** Ends this attempt, because another has begun. A broken connection may go unnoticed for minutes. */
  interrupt(): void
}

interface ResumableDeps {
  store: Pick<BlockStore, 'get' | 'beginFetch'>
  writer: BlockWriter
  /** Changes the link's partials, and returns those that it had. Undefined if the link has ended. */
  change(update: (inbox: Inbox) => PartialFile[]): Promise<readonly PartialFile[] | undefined>
  log: Log
}

/** The partials that a link keeps, newest first: together they fit into what is left of its size limit. Pure. */
export function partialsWithin(partials: readonly PartialFile[], roomBytes: number): PartialFile[] {
  const kept: PartialFile[] = []
  let leftBytes = roomBytes

  for (const partial of partials) {
    if (partial.sizeBytes > leftBytes || kept.length === partialsMax) continue
    kept.push(partial)
    leftBytes -= partial.sizeBytes
  }
  return kept
}

/** Releases the partials that no longer fit, after a file that was not resumable has used some of the link's room. */
export async function releaseSurplus({ store, change }: Pick<ResumableDeps, 'store' | 'change'>): Promise<void> {
  let kept: PartialFile[] = []
  const before = await change(({ partials = [], maxBytes, bytes }) => {
    kept = partialsWithin(partials, maxBytes - bytes)
    return kept
  })

  for (const old of before ?? []) if (!kept.includes(old)) await protect(store, old)?.end('finished', 0)
}

/** Begins or renews the partial's grace period. */
function protect(
  store: ResumableDeps['store'],
  { id, cid }: PartialFile,
): ReturnType<NonNullable<BlockStore['beginFetch']>> {
  return store.beginFetch?.(`upload ${id}`, cid)
}

/** One attempt at a file of a declared size. */
export class ResumableUpload {
  readonly #deps: ResumableDeps
  readonly #resumption: Resumption
  readonly #sizeBytes: number
  #earlier: PartialFile | undefined
  #leaves: Part[] = []
  #savedLeaves = 0
  #latest: PartialFile | undefined

  constructor(deps: ResumableDeps, resumption: Resumption, sizeBytes: number) {
    this.#deps = deps
    this.#resumption = resumption
    this.#sizeBytes = sizeBytes
  }

  /** Leases what an earlier attempt has left, if all of it is still stored, and returns its size. */
  async load({ partials = [] }: Inbox, signal: AbortSignal): Promise<number> {
    const partial = partials.find(({ id }) => id === this.#resumption.id)
    if (!partial || partial.sizeBytes >= this.#sizeBytes) return 0

    const leaves: Part[] = []
    if (!(await this.#leaseLeaves(partial.cid, leaves, signal))) return 0

    this.#earlier = partial
    this.#leaves = leaves
    return partial.sizeBytes
  }

  /** Stores the whole file. If that fails, what has arrived is saved first. */
  async add(content: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<Added> {
    const { writer, log } = this.#deps
    const isContinued = await this.#resumption.offer(this.#earlier)
    if (!isContinued) this.#leaves = []

    const firstLeaves = [...this.#leaves]
    this.#savedLeaves = firstLeaves.length
    const onLeaf = (leaf: Part): Promise<void> => this.#noteLeaf(leaf)

    try {
      return await addStream({ writer }, content, { profile: defaultProfile, firstLeaves, onLeaf, signal })
    } catch (error) {
      const ending = finalCodes.has(codeOf(error)) ? this.discard() : this.#suspend(firstLeaves.length)
      await ending.catch(logged(log, 'keep an interrupted upload'))
      throw error
    }
  }

  /** Releases the partial. */
  async discard(): Promise<void> {
    await this.#replace(undefined)
  }

  /** Appends the leaves below `cid` in their order. False if a block is gone. */
  async #leaseLeaves(cid: CID, leaves: Part[], signal: AbortSignal): Promise<boolean> {
    const { store, writer } = this.#deps
    if (!writer.touch(cid)) return false

    if (cid.code === codecs.raw) {
      leaves.push({ cid, sizeBytes: chunkBytes, tsize: chunkBytes })
      return true
    }

    const node = await store.get(cid, { signal }).catch(missingBlock)
    if (!node) return false

    for (const child of linksOf(node)) if (!(await this.#leaseLeaves(child, leaves, signal))) return false
    return true
  }

  async #noteLeaf(leaf: Part): Promise<void> {
    // A partial never includes the last chunk, so it is never the whole file.
    const isLast = (this.#leaves.length + 1) * chunkBytes >= this.#sizeBytes
    if (isLast) return

    this.#leaves.push(leaf)
    const unsavedLeaves = this.#leaves.length - this.#savedLeaves
    if (unsavedLeaves >= Math.max(checkpointChunks, this.#savedLeaves * checkpointPart)) await this.#save()
  }

  async #suspend(earlierLeaves: number): Promise<void> {
    if (this.#leaves.length > this.#savedLeaves) await this.#save()

    // This tells the store how much it can free.
    const arrivedBytes = (this.#leaves.length - earlierLeaves) * chunkBytes
    if (this.#latest) await protect(this.#deps.store, this.#latest)?.end('interrupted', arrivedBytes)
  }

  async #save(): Promise<void> {
    const { writer } = this.#deps
    const layout = new FileLayout(defaultProfile)
    const closed = this.#leaves.flatMap((leaf) => layout.add(leaf))
    const { root, done } = layout.finish()

    for (const node of [...closed, ...done]) await writer.put(node)
    await writer.flush()

    await this.#replace({ id: this.#resumption.id, cid: root.cid, sizeBytes: root.sizeBytes })
    this.#savedLeaves = this.#leaves.length
  }

  /** Sets or removes this file's partial, and releases all that the link no longer keeps. */
  async #replace(partial: PartialFile | undefined): Promise<void> {
    const added = partial ? [partial] : []
    const known = [this.#earlier, this.#latest].filter((each) => each !== undefined)
    if (partial) protect(this.#deps.store, partial)

    let kept: PartialFile[] = []
    const before = await this.#deps.change(({ partials = [], maxBytes, bytes }) => {
      const others = partials.filter(({ id }) => id !== this.#resumption.id)
      kept = partialsWithin([...added, ...others], maxBytes - bytes)
      return kept
    })

    const isKept = ({ id, cid }: PartialFile): boolean => kept.some((each) => each.id === id && each.cid.equals(cid))
    this.#latest = added.find(isKept)
    for (const old of [...(before ?? known), ...added])
      if (!isKept(old)) await protect(this.#deps.store, old)?.end('finished', 0)
  }
}
