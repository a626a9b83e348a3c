// Repairs the git directories of a folder whenever they change. Repairs are ordinary edits, so all versions of potluck
// compute the same files from the folder's map, and members with an older one get a working repository too.
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import type { BlockStore } from '../../core/ports.ts'
import { folderLimits } from '../limits.ts'
import type { Directory } from '../map/types.ts'
import { readContent } from '../state/lookup.ts'
import type { SharedState } from '../state/state.ts'
import { planRepair } from './repair.ts'
import { changedRepositories, Repository, type RepositoryDeps } from './repository.ts'

export class GitRepairer implements Worker {
  readonly name: string
  readonly #state: SharedState
  readonly #store: BlockStore
  /** The folder's top directory as of the last successful step. */
  #checkedTop: Directory | undefined

  constructor(deps: { state: SharedState; store: BlockStore }, folderName: string) {
    this.name = `git repositories in folder ${folderName}`
    this.#state = deps.state
    this.#store = deps.store
  }

  onWork(wake: () => void): void {
    this.#state.onChange(wake)
  }

  status(): string {
    return this.#checkedTop === this.#state.state.top ? 'waiting for changes' : 'checking for conflicting refs'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { nodes, state } = this.#state
    const changedSince = (before?: Directory) => Array.fromAsync(changedRepositories(nodes, before, state.top))

    // Skip a folder with a single writer, which has no conflicts. If the comparison fails, check all repositories:
    // garbage collection may have deleted the state that was checked last.
    const hasOneWriter = state.vector.size < 2
    const changed = hasOneWriter ? [] : await changedSince(this.#checkedTop).catch(() => changedSince())

    const failures: unknown[] = []
    for (const [prefix, directory] of changed) {
      signal.throwIfAborted()
      await this.#repair(prefix, directory, signal).catch((error: unknown) => failures.push(error))
    }
    if (failures.length > 0) throw failures[0]

    this.#checkedTop = state.top
    return whileActive(folderLimits.retryMostMs)
  }

  async #repair(prefix: string, directory: Directory, signal: AbortSignal): Promise<void> {
    const state = this.#state
    const read: RepositoryDeps['read'] = (file) => readContent(state, file, { signal })
    const repository = new Repository({ nodes: state.nodes, read }, directory)
    const { edits, blocks } = await planRepair(repository)
    if (edits.length === 0) return

    using lease = this.#store.lease('repair of a git repository')
    await using writer = this.#store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush({ signal })

    const withFullPaths = edits.map((edit) => ({ ...edit, path: prefix + edit.path }))
    await state.edit(withFullPaths, { signal })
  }
}
