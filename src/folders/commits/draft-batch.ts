// Applies a batch of changes to a draft of a folder's state, the first step of a commit (committer.ts).
import type { BlockWriter } from '../../core/ports.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Draft, DraftPut } from '../state/draft.ts'
import { decideAll, type PendingChange } from './changes.ts'
import type { Register } from './register.ts'

/** A draft whose blocks may still be in memory. The folder's state cannot change until `store` is called. */
export type Drafted = Draft & { unflushed: BlockWriter; store: () => Promise<unknown> }

/**
 * Applies a batch to a draft. A plain folder's draft is stored later, with its content and manifest, while other
 * members stage it. A private folder's draft is stored at once, because sealing reads from the store.
 */
export async function draftBatch(
  folder: OpenFolder,
  batch: readonly PendingChange[],
  register: Register,
  unflushed: BlockWriter,
  signal: AbortSignal,
): Promise<Drafted> {
  const { state, replication } = folder

  const decide = async (base: State): Promise<DraftPut[]> => {
    const puts = await decideAll(batch, base, register)
    for (const { change, refusal } of batch) {
      if (change.content?.block && !refusal) await unflushed.put(change.content.block)
    }
    return puts
  }

  // `state.draft` computes the draft, calls back, and stores the draft once the callback's promise has resolved. So the
  // callback hands out the draft at once, and resolves only when `store` is called.
  const computed = Promise.withResolvers<Draft>()
  const mayStore = Promise.withResolvers<void>()
  const stored = state.draft(decide, { signal, unflushed }, (draft) => {
    computed.resolve(draft)
    return mayStore.promise
  })
  const store = (): Promise<Draft> => {
    mayStore.resolve()
    return stored
  }

  if (replication.set.isSealed) return { ...(await store()), unflushed, store }

  // `stored` ends first only if the callback is never called, as when drafting fails.
  const draft = await Promise.race([computed.promise, stored])
  return { ...draft, unflushed, store }
}
