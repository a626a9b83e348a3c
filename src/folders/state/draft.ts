// A draft is a state of a folder that this machine has built and stored, but not yet adopted. Each writer numbers its
// writes consecutively. Drafts use a separate writer ID, so abandoning one leaves no gap in another writer's numbers.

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
  /** The state that the draft was made from; the same object as `state` if the draft changes nothing. */
  readonly base: State
  readonly state: State
  readonly block: Block
  readonly writer: string
}

/** Called and awaited before a draft's blocks are flushed. The map's `Nodes` can already read them. */
export type OnMade = (draft: Draft) => Promise<void>

/**
 * Applies the puts to `base` and stores the result. A changed state has at least form 2, the first revision of the
 * format that can hold S3 metadata.
 */
export async function makeDraft(
  deps: { nodes: Nodes; writer: BlockWriter },
  base: State,
  puts: readonly DraftPut[],
  author: Author,
  onMade?: OnMade,
): Promise<Draft> {
  const filePuts = puts.filter((put) => 'names' in put)
  const bucketPuts = puts.filter((put) => 'bucketPath' in put)

  const upgraded = puts.length > 0 ? await upgradeState(deps, base) : base
  const withFiles = await putState(deps, upgraded, filePuts, author)
  const tidied = await withoutEmptied(deps, withFiles, filePuts, author)
  const changed = await putInBucket(deps, tidied, bucketPuts, author)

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
