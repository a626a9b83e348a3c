// Evaluates the changes that wait for a commit against a state, and answers their callers.
// committer.ts commits them in batches.
//
// A commit is a compare-and-set of the folder's *register*, a record on which several members vote. If two commits
// race, the loser is *outvoted* and its changes are evaluated again. A voter may still have the outvoted commit, and a
// later recovery from that voter could bring it back.

import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../base/errors.ts'
import type { Listed } from '../../content/pins/folder-set.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { State } from '../map/types.ts'
import type { DraftPut } from '../state/draft.ts'
import { hasReceipt } from './receipts.ts'
import type { Register } from './register.ts'

export interface Change {
  /** The object key. Changes with the same key are committed one after another. */
  key: string
  /** The content must be in the store and leased, unless it is passed as a single `block`. */
  content: { cid: CID; sizeBytes: number; block?: Block | undefined } | undefined
  /** Returns the puts for this state. May be called again with a later state. An exception rejects only this change. */
  decide(state: State): Promise<DraftPut[]>
  /**
   * Set for a write that another member has forwarded to this one. It may be committed only while the register's
   * counter `era` has this value. The sender can thus withdraw the write by raising that counter.
   */
  forwarded?: { ticket: Uint8Array; era: number } | undefined
  /** The call ID of a conditional deletion. If the register lists it already, the change succeeds without effect. */
  receipt?: Uint8Array | undefined
}

/** The refusal of a forwarded write. Unlike other errors, it guarantees that the write never takes effect. */
export class DeclinedWrite extends Error {}

/** Content that is stored provisionally on a majority: the lists of its blocks, and the members that store them. */
export type Staged = Listed & { stagers: PeerId[] }

export interface PendingChange {
  change: Change
  /** The change's content, if it is already staged (stored provisionally on a majority). */
  staged: Staged | undefined
  signal: AbortSignal
  done: PromiseWithResolvers<State>
  /** What `decide` threw in the latest attempt. */
  refusal?: { error: unknown } | undefined
  /** True if the latest attempt produced no puts for this change. */
  isIdle?: boolean
  /** The change was part of a commit that lost a race, and a voter may still have that commit. */
  isOutvoted?: boolean
}

/** Returns the puts of all changes for the state `base`, and sets each change's `refusal` and `isIdle`. */
export async function decideAll(
  batch: readonly PendingChange[],
  base: State,
  { era, receipts }: Register,
): Promise<DraftPut[]> {
  const puts: DraftPut[] = []
  for (const pending of batch) {
    pending.refusal = undefined
    pending.isIdle = true

    const { forwarded, receipt } = pending.change
    try {
      if (forwarded && forwarded.era !== era) throw new DeclinedWrite()
      if (receipt && hasReceipt(receipts, receipt)) continue

      const changePuts = await pending.change.decide(base)
      puts.push(...changePuts)
      pending.isIdle = changePuts.length === 0
    } catch (error) {
      // Whatever the cause, the sender of a forwarded write learns only that the write will never take effect.
      pending.refusal = { error: forwarded ? new DeclinedWrite() : error }
    }
  }
  return puts
}

/**
 * Resolves or rejects every change of a batch.
 *
 * A refusal promises that the change never takes effect. If the change was part of an outvoted commit, that is true
 * only after `erase` has removed that commit from the voters. If `erase` fails, the outcome is uncertain, and the
 * caller gets QUORUM_UNAVAILABLE instead of the refusal.
 */
export async function answerAll(
  batch: readonly PendingChange[],
  state: State,
  erase: () => Promise<void>,
): Promise<void> {
  for (const { refusal, isOutvoted, done } of batch) {
    if (!refusal) done.resolve(state)
    else if (!isOutvoted) done.reject(refusal.error)
  }

  const revivable = batch.filter(({ refusal, isOutvoted }) => refusal && isOutvoted)
  if (revivable.length === 0) return

  const eraseError = await erase().catch(unconfirmedError)
  for (const { refusal, done } of revivable) done.reject(eraseError ?? refusal!.error)
}

function unconfirmedError(cause: unknown): RecordsError {
  const why = `this write raced with another, and not all voting members have confirmed the result; try again (${sentenceOf(cause)})`
  return new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true, cause })
}
