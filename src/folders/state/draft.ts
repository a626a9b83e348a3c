// A state that this machine has made and stored, but that is not the folder's state yet. It has a writer of its own, so one that is
// abandoned leaves no gap in the dots of any other.

import { Block, codecs } from '../../core/block.ts'
import type { BlockWriter } from '../../core/ports.ts'
import { type BucketPut, putInBucket } from '../bucket/tree.ts'
import type { Author } from '../map/edits.ts'
import { encodeState } from '../map/encoding.ts'
import { upgradeState } from '../map/join.ts'
import type { Nodes } from '../map/nodes.ts'
import { type Put, putState } from '../map/put.ts'
import type { State } from '../map/types.ts'
import { withoutEmptied } from '../objects/markers.ts'

export type DraftPut = Put | BucketPut

export interface Draft {
  /** What it was made from; the same object as `state` if it changes nothing. */
  readonly base: State
  readonly state: State
  readonly block: Block
  readonly writer: string
}

/** Gets a draft before its blocks are flushed, which waits for the result. The map's `Nodes` can read them already. */
export type OnMade = (draft: Draft) => Promise<void>

/** The result has form 2, in which files can have extensions. */
export async function makeDraft(
  deps: { nodes: Nodes; writer: BlockWriter },
  base: State,
  puts: readonly DraftPut[],
  author: Author,
  onMade?: OnMade,
): Promise<Draft> {
  const upgraded = puts.length > 0 ? await upgradeState(deps, base) : base
  const files = puts.filter((put) => 'names' in put)
  const withFiles = await withoutEmptied(deps, await putState(deps, upgraded, files, author), files, author)
  const changed = await putInBucket(
    deps,
    withFiles,
    puts.filter((put) => 'bucketPath' in put),
    author,
  )
  const state = changed === upgraded ? base : changed
  const block = Block.of(codecs.dagCbor, encodeState(state))
  const draft = { base, state, block, writer: author.writer }
  if (state !== base) {
    await deps.writer.put(block)
    await onMade?.(draft)
  }
  await deps.writer.flush()
  deps.nodes.flushed()
  return draft
}
