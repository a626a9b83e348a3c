// Commits changes to the file tree: applies them to the current root, pins the result, and moves the tree's name by
// compare-and-set. The calls that wait meanwhile share the next commit, and each fails or succeeds by itself.
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { recordingReader } from '../../../content/files/read/resolve.ts'
import { fileTreeName } from '../../../content/records/name-keys.ts'
import type { Block } from '../../../core/block.ts'
import { may } from '../../../core/rights.ts'
import { clusterPins, noteOpened } from '../../ground/pins/pinning-deps.ts'
import { contentOf } from '../../ground/reading/content.ts'
import type { RpcDeps } from '../deps.ts'
import { fileTreeLimits } from '../limits.ts'
import { spareDisplaced } from './displaced.ts'
import type { Change, Tree } from './lookup.ts'
import { currentRoot, importedPrefix, treeOf } from './root.ts'

export interface ChangeOptions {
  isByKey: boolean
  /** The result is an imported tree, which does not count as written. */
  isImport?: boolean
  signal: AbortSignal
}

interface Call extends ChangeOptions {
  change: Change
  done: PromiseWithResolvers<void>
}

export class FileTree {
  readonly #deps: RpcDeps
  readonly #waiting = new Set<Call>()
  #isRunning = false

  constructor(deps: RpcDeps) {
    this.#deps = deps
  }

  /**
   * Resolves once the change is durable. The caller keeps the blocks that the change links to until then, so a call
   * that is aborted during its commit still waits for the outcome.
   */
  async apply(change: Change, options: ChangeOptions): Promise<void> {
    const { signal } = options
    signal.throwIfAborted()

    const call = { ...options, change, done: Promise.withResolvers<void>() }
    const leave = (): void => {
      if (this.#waiting.delete(call)) call.done.reject(signal.reason)
    }
    signal.addEventListener('abort', leave)

    this.#waiting.add(call)
    if (!this.#isRunning) void this.#run()
    await call.done.promise.finally(() => signal.removeEventListener('abort', leave))
  }

  async #run(): Promise<void> {
    this.#isRunning = true

    while (this.#waiting.size > 0) {
      const calls = this.#waiting.values().take(fileTreeLimits.changesPerCommit).toArray()
      for (const call of calls) this.#waiting.delete(call)

      const failures = await this.#commit(calls).catch((error: unknown) => new Map(calls.map((call) => [call, error])))
      for (const call of calls) {
        if (failures.has(call)) call.done.reject(failures.get(call))
        else call.done.resolve()
      }
    }

    this.#isRunning = false
  }

  /** Returns the errors of the changes that were left out. It is aborted once nobody waits for it. */
  async #commit(calls: readonly Call[]): Promise<Map<Call, unknown>> {
    const abandoned = new AbortController()
    const onAbort = (): void => {
      if (calls.every(({ signal }) => signal.aborted)) abandoned.abort(calls[0]!.signal.reason)
    }
    for (const { signal } of calls) signal.addEventListener('abort', onAbort)

    try {
      return await this.#deps.operations.run(abandoned, (signal) => this.#attemptUntilFirst(calls, signal))
    } finally {
      for (const { signal } of calls) signal.removeEventListener('abort', onAbort)
    }
  }

  async #attemptUntilFirst(calls: readonly Call[], signal: AbortSignal): Promise<Map<Call, unknown>> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#attempt(calls, signal)
      } catch (error) {
        if (codeOf(error) !== 'VERSION_MISMATCH' || attempt === fileTreeLimits.attemptsMax) throw error
      }
    }
  }

  async #attempt(calls: readonly Call[], signal: AbortSignal): Promise<Map<Call, unknown>> {
    const { readable, needOnline } = this.#deps
    using before = await currentRoot(this.#deps, { signal })
    using lease = readable.lease('files', { isForPin: true })
    await using writer = readable.writer(lease)
    await using content = contentOf({ store: readable, online: needOnline() }, { root: before.cid, lease, signal })

    const failures = new Map<Call, unknown>()
    const read: Block[] = []
    let tree = treeOf(before, { content: recordingReader(content, read), writer, signal })
    for (const call of calls) {
      try {
        call.signal.throwIfAborted()
        const root = await call.change(tree)
        await writer.flush({ signal })
        if (!root.equals(tree.root)) tree = { ...tree, root, isWritten: !call.isImport }
      } catch (error) {
        failures.set(call, error)
      }
    }

    const isNamedAlready = before.isNamed && tree.root.equals(before.cid)
    if (isNamedAlready || failures.size === calls.length) return failures

    // A pin outside a cluster is complete on this machine, and so is whatever a change has linked to.
    const isComplete = !clusterPins(this.#deps.pinning()) && this.#deps.store.pins.get(before.cid)?.recursive
    using shortcuts = this.#deps.store.whole.shortcuts({ isHeld: false })
    const linksOf = this.#deps.peer.reading.linksFor({ isByKey: true })
    if (!isComplete) await content.fetchDag(tree.root, { linksOf, shortcuts, signal })

    // The root is the user's own choice, and most writes read nothing else.
    const belowRoot = read.filter(({ cid }) => !cid.equals(before.cid))
    await noteOpened(this.#deps.pinning(), belowRoot, { signal })

    const isSpared = await spareDisplaced(this.#deps, { before: before.cid, after: tree.root, signal })
    // The directories of a merge are only here, so the holders could not keep what is below them.
    const skipsTrash = isSpared && (!before.isMerged || tree.root.equals(before.cid))

    const isByKey = calls.some((call) => call.isByKey)
    await this.#name(tree, { ifVersion: before.version, isByKey, isOwn: isComplete === true, skipsTrash, signal })
    return failures
  }

  async #name(
    { root, isWritten }: Tree,
    options: Abortable & { ifVersion: string; isByKey: boolean; isOwn: boolean; skipsTrash: boolean },
  ): Promise<void> {
    const { ledger, members } = this.#deps.needOnline().components
    const value = isWritten ? root.toString() : importedPrefix + root.toString()

    // Without an admin's rights, the holders keep a superseded root for the retention period, as after any removal.
    const isByKey = options.isByKey || !may(ledger, members.self, 'skipTrash')
    await this.#deps.namedPins.set(fileTreeName, { root, value }, { ...options, isByKey })
  }
}
