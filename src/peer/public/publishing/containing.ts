// Finds a publication that contains a block. A serving member has an index of them. Only if none can answer from it are
// the publications walked.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import type { Online } from '../../node/online.ts'
import { copyIdOf } from './copy-table.ts'
import { publicationOf, recordPages } from './record.ts'
import type { Answer } from './reports.ts'

interface ContainingDeps extends Pick<Online['components'], 'records' | 'ledger'> {
  reading: Pick<Reading, 'run'>
  isPublished(root: CID, signal: AbortSignal): Promise<boolean>
}

export interface Containing {
  /** A publication other than the block's own. */
  root?: CID
  /** A publication that could not be read, and may contain the block. */
  unread?: CID
}

/** `answers` are those of the members to a question about `cid`. */
export async function findContaining(
  deps: ContainingDeps,
  cid: CID,
  answers: readonly Answer[],
  signal: AbortSignal,
): Promise<Containing> {
  const lists = answers.flatMap(({ report }) =>
    report.kind === 'listening' && report.containing ? [report.containing] : [],
  )

  // A server may not have learned yet that a publication has ended.
  for (const root of lists.flat()) if (await deps.isPublished(root, signal)) return { root }

  const isKnownToBeInNone = lists.some((list) => list.length === 0)
  return isKnownToBeInNone ? {} : await walkPublications(deps, cid, signal)
}

async function walkPublications(
  { records, ledger, reading }: ContainingDeps,
  cid: CID,
  signal: AbortSignal,
): Promise<Containing> {
  const found: Containing = {}

  for await (const page of recordPages(records, { signal })) {
    for (const { cid: root } of acceptPartial(page).flatMap((record) => publicationOf(record, ledger) ?? [])) {
      if (copyIdOf(root) === copyIdOf(cid)) continue

      try {
        const search = (content: BlockReader): Promise<boolean> => contains(content, root, keyOfBlock(cid), signal)
        if (await reading.run(`/ipfs/${root}`, 'unpublish', { signal }, search)) return { root }
      } catch (error) {
        signal.throwIfAborted()
        if (codeOf(error) === undefined) throw error
        found.unread ??= root
      }
    }
  }
  return found
}

/** Reads no leaves. */
async function contains(reader: BlockReader, root: CID, key: string, signal: AbortSignal): Promise<boolean> {
  const expanded = new Set<string>()
  const pending = [root]

  for (let cid = pending.pop(); cid; cid = pending.pop()) {
    if (keyOfBlock(cid) === key) return true
    if (isLeaf(reader, cid) || expanded.has(`${cid}`)) continue

    expanded.add(`${cid}`)
    for (const link of linksOf(await reader.get(cid, { signal }))) pending.push(link)
  }
  return false
}
