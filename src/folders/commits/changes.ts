// The changes that wait for a commit, and what each makes of a state.
// committer.ts commits them in batches.

import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../base/errors.ts'
import type { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Listed } from '../../content/pins/folder-set.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { DraftPut } from '../state/draft.ts'
import type { State } from '../map/types.ts'

export interface Change {
  /** Changes of one key are ordered. */
  key: string
  /** It must be in the store and leased, unless it comes as one block. */
  content: { cid: CID; sizeBytes: number; block?: Block | undefined } | undefined
  /** What it changes of a state. It may be called again for a later one; what it throws refuses this change alone. */
  decide(state: State): Promise<DraftPut[]>
}

export type Staged = Listed & { stagers: PeerId[] }

export interface Waiting {
  change: Change
  /** Its content, if that is staged already. */
  staged: Staged | undefined
  signal: AbortSignal
  done: PromiseWithResolvers<State>
  refusal?: { error: unknown } | undefined
  isIdle?: boolean
  /** It was part of a commit that lost, and that a voter may still have. */
  isOutvoted?: boolean
}

export async function decideAll(batch: readonly Waiting[], base: State): Promise<DraftPut[]> {
  const puts: DraftPut[] = []
  for (const one of batch) {
    Object.assign(one, { refusal: undefined, isIdle: true })
    try {
      const own = await one.change.decide(base)
      puts.push(...own)
      one.isIdle = own.length === 0
    } catch (error) {
      one.refusal = { error }
    }
  }
  return puts
}

/** A refusal promises that the change is never applied, so `erase` first removes the votes from which a recovery could take it. */
export async function answerAll(batch: readonly Waiting[], state: State, erase: () => Promise<void>): Promise<void> {
  for (const { refusal, isOutvoted, done } of batch)
    if (!refusal) done.resolve(state)
    else if (!isOutvoted) done.reject(refusal.error)
  const doubtful = batch.filter(({ refusal, isOutvoted }) => refusal && isOutvoted)
  if (doubtful.length === 0) return
  const failure = await erase().catch((cause: unknown) => {
    const why = `this write raced with another, and not all voters have confirmed the result; try again (${sentenceOf(cause)})`
    return new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause })
  })
  for (const { refusal, done } of doubtful) done.reject(failure ?? refusal!.error)
}
