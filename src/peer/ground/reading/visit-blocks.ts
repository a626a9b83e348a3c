// Visits the blocks of a DAG that need not be stored here, parents first, without reading file data.
import type { CID } from 'multiformats/cid'
import { inlineBytes } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { type Visit, type WalkDeps, type WalkOptions, walkBlocks } from '../../../core/walk.ts'

type VisitDeps = Omit<WalkDeps, 'readable'> & { reader: BlockReader }

/** A block that is inside a link to it is part of its parent, and is left out. Throws if a node cannot be read. */
export async function visitAll(
  { reader, ...deps }: VisitDeps,
  root: CID,
  visit: (cid: CID) => ReturnType<Visit>,
  options: Pick<WalkOptions, 'skips' | 'signal'>,
): Promise<void> {
  // The walk reports only that a node is unreadable.
  let failure: unknown
  const noteFailure = (error: unknown): never => {
    failure = error
    throw error
  }
  const readable: WalkDeps['readable'] = {
    has: () => true,
    get: (cid, getOptions) => reader.get(cid, getOptions).catch(noteFailure),
    isKnownLeaf: (cid) => reader.isKnownLeaf?.(cid) === true,
  }
  const visitReadable: Visit = (cid, kind) => {
    if (kind === 'unreadable') throw failure
    return visit(cid)
  }

  if (inlineBytes(root)) await visit(root)
  await walkBlocks({ ...deps, readable }, root, visitReadable, options)
}
