// Decides whether content that a folder lists is readable, so that an upload of it can be skipped. When in doubt the
// answer is no: a needless upload only costs time, but a skipped one may lose the only original.
import { CID } from 'multiformats/cid'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { leavesOf } from '../../../content/files/read/read.ts'
import { codecs } from '../../../core/block.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { fileLimits } from '../../ground/folders/limits.ts'

const keyOf = ({ options }: OpenFolder, cid: string): string => `${options.id}/${cid}`

export class Availability {
  readonly #clock: Clock
  /** The monotonic time at which content was last found. */
  readonly #foundMs = new Lru<string, number>(fileLimits.batchMax)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async check(folder: OpenFolder, cid: string, signal: AbortSignal): Promise<boolean> {
    const look = (signal: AbortSignal) => isReadable(folder, CID.parse(cid), signal)
    const looking = withDeadline(this.#clock, fileLimits.availabilityMs, 'looking for a file', look, { signal })
    const isFound = await looking.catch(() => false)
    signal.throwIfAborted()

    this.#foundMs.set(keyOf(folder, cid), isFound ? this.#clock.monotonicMs() : Number.NEGATIVE_INFINITY)
    return isFound
  }

  /** Like `check`, but reuses a recent success, so that a batch does not block other writes while it checks again. */
  async confirm(folder: OpenFolder, cid: string, signal: AbortSignal): Promise<boolean> {
    const foundMs = this.#foundMs.get(keyOf(folder, cid)) ?? Number.NEGATIVE_INFINITY
    const isRecent = this.#clock.monotonicMs() - foundMs < fileLimits.availableForMs

    return isRecent || (await this.check(folder, cid, signal))
  }
}

/**
 * Whether all blocks of a file are available, checked without fetching its leaves from other machines. A machine that
 * keeps the whole folder counts only its own blocks, so that an upload repairs its copy.
 */
async function isReadable({ state, store, replication }: OpenFolder, root: CID, signal: AbortSignal): Promise<boolean> {
  const { set } = replication
  const isHolder = state.roots.keeps === 'all'
  const hasAll = async (blocks: CID[]): Promise<boolean> => {
    if (isHolder) return blocks.every((cid) => store.has(cid))

    const { absent } = await set.probe(blocks, { signal })
    return absent.length === 0
  }

  if (!(await hasAll([root]))) return false

  const isSingleBlock = root.code === codecs.raw
  let leaves = [root]
  if (!isSingleBlock) {
    const reader = isHolder ? store : state.reader
    leaves = await Array.fromAsync(leavesOf(reader, root, { skipRaw: true, signal }), ({ cid }) => cid)
  }

  // Read one of the leaves that are stored only as a reference into a user's file, if there are any. Only a read
  // detects that the file was changed or deleted.
  const referenced = leaves.find((cid) => store.isReference?.(cid))
  if (referenced) await set.readable.get(referenced, { signal })

  return isSingleBlock || (await hasAll(leaves))
}
