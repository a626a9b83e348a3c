// A read-only machine can have changes in its state of a folder that no machine with write access has accepted: its own
// last writes before it lost write access, or those of another machine that lost it. Nobody merges such a state, so it
// would differ from the others' for ever. This worker resets it to the accepted state. The files on disk stay, and
// those that differ become local changes.

import type { Abortable } from '../../base/abort.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import { mergeable } from '../heads/head-status.ts'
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
  readonly #privateFolder: { readonly folders: Folders; readonly records: FolderRecords }
  /**
   * The folder, if it had unaccepted changes at the last step. It is reset only if it still has some at the next step,
   * since a machine with write access may have been merging them.
   */
  #suspect: OpenFolder | undefined

  constructor(folder: { readonly folders: Folders; readonly records: FolderRecords }) {
    this.#privateFolder = folder
  }

  status(): string {
    return this.#suspect ? 'has changes that no writer has accepted' : 'has no rejected changes'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { folders } = this.#privateFolder
    // Each private folder has a registry of its own, so this is the only folder in it.
    const [open] = folders.all()
    const isCandidate = open?.access === 'read' && !open.options.isPaused
    const isSuspect = isCandidate && (await this.#hasRejectedChanges(open, { signal }))

    if (isSuspect && this.#suspect === open) await folders.startOver(open)
    this.#suspect = isSuspect ? open : undefined

    // An idle peer postpones the next step, unless that step has a suspicion to confirm.
    return whileActive(privateLimits.rejectedMs, { unless: isSuspect })
  }

  async #hasRejectedChanges({ state: local, options, others }: OpenFolder, { signal }: Abortable): Promise<boolean> {
    const { cid, state } = local

    // A head announces a machine's state. If another machine offers this very state for merging, it is accepted.
    if (!cid || mergeable(others).some(({ root }) => root.equals(cid))) return false

    // Read all heads, since `others` omits the machines that have closed the folder or have left the cluster.
    const listed = await this.#privateFolder.records.heads(options.id, { signal })
    if (listed instanceof Inconclusive) return false
    const heads = mergeable(listed)
    if (heads.length === 0 || heads.some(({ root }) => root.equals(cid))) return false

    const accepted = await Promise.all(heads.map(({ root }) => readState(local.reader, root, { signal })))

    const unacceptedWriterIds = writersAheadOf(accepted, state)
    if (unacceptedWriterIds.length === 0) {
      // All writes are accepted, but purging old versions changes a state without adding a write. If an accepted state
      // has the same writes and yet another CID, the difference is therefore taken for a rejected purge.
      return accepted.some((other) => hasSameWrites(other, state))
    }

    const hasOwnChanges = unacceptedWriterIds.some((writer) => isDiskWriter(options, writer))
    if (!hasOwnChanges) return true

    // This machine's own changes may exist nowhere else, so reset the state only once they are all in its directory.
    const hasWholeDirectory = options.path !== undefined && !options.only
    if (!hasWholeDirectory) return false

    const isAppliedToDirectory = local.done === local.root
    return isAppliedToDirectory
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
