// Removes changes that no machine with write access (a writer, in this file) has accepted from the state of a read-only
// machine. They are that machine's own last writes before it lost write access, or those of another former writer.
// Nobody merges such a state, so it would differ from the others' for ever. The machine takes the writers' state again;
// its files stay, and those that differ become local changes.

import type { Abortable } from '../../base/abort.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import { mergeable } from '../heads/subscriber.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Folders } from '../registry/folders.ts'
import type { FolderRecords } from '../registry/records.ts'
import { readState } from '../state/state.ts'
import { isDiskWriter } from '../state/writers.ts'
import { privateLimits } from './limits.ts'

export class RejectedChanges implements Worker {
  readonly name = 'rejected changes of a private folder'
  readonly #folder: { readonly folders: Folders; readonly records: FolderRecords }
  /**
   * The folder, if it had unaccepted changes at the last step. It is reset only if it still has some at the next step,
   * since a writer may have been merging them.
   */
  #suspect: OpenFolder | undefined

  constructor(folder: { readonly folders: Folders; readonly records: FolderRecords }) {
    this.#folder = folder
  }

  status(): string {
    return this.#suspect ? 'has changes that no writer has accepted' : 'has no rejected changes'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { folders } = this.#folder
    const [open] = folders.all()
    const isDue =
      open?.access === 'read' && !open.options.isPaused && (await this.#hasRejectedChanges(open, { signal }))

    if (isDue && this.#suspect === open) await folders.startOver(open)
    this.#suspect = isDue ? open : undefined
    return whileActive(privateLimits.rejectedMs, { unless: isDue })
  }

  async #hasRejectedChanges({ state: shared, options, others }: OpenFolder, { signal }: Abortable): Promise<boolean> {
    const { cid, state } = shared
    if (!cid || mergeable(others).some(({ root }) => root.equals(cid))) return false

    // Read all heads, since `others` omits the writers that have closed the folder or have left the cluster.
    const listed = await this.#folder.records.heads(options.id, { signal })
    if (listed instanceof Inconclusive) return false
    const heads = mergeable(listed)
    if (heads.length === 0 || heads.some(({ root }) => root.equals(cid))) return false

    const accepted = await Promise.all(heads.map(({ root }) => readState(shared.reader, root, { signal })))

    const unacceptedWriters = writersAheadOf(accepted, state)
    if (unacceptedWriters.length === 0) {
      // A purge adds no write. So if an accepted state has the same writes but another CID, treat the difference as a
      // rejected purge.
      return accepted.some((other) => hasSameWrites(other, state))
    }

    const hasOwnChanges = unacceptedWriters.some((writer) => isDiskWriter(options, writer))
    if (!hasOwnChanges) return true

    // This machine's own changes may exist nowhere else, so reset the state only once they are all in its directory.
    const hasWholeDirectory = options.path !== undefined && !options.only
    return hasWholeDirectory && shared.done === shared.root
  }
}

/** The writer IDs of which `state` has more writes than any accepted state. A `vector` counts the writes of each ID. */
function writersAheadOf(accepted: readonly State[], state: State): string[] {
  const writers: string[] = []
  for (const [writer, count] of state.vector) {
    const isAccepted = accepted.some(({ vector }) => (vector.get(writer) ?? 0) >= count)
    if (!isAccepted) writers.push(writer)
  }
  return writers
}

function hasSameWrites(a: State, b: State): boolean {
  return a.forgottenMs === b.forgottenMs && includes(a, b) && includes(b, a)
}
