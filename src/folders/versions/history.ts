// Purges a folder's versions, checks its locks before it is removed, and collects the evidence against which an admin's
// restore verifies the history (evidence.ts). A holder is a machine that stores part of the folder.

import * as historyAdvice from '../../advice/history.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { isReleasableMode, sources } from '../../content/pins/retention.ts'
import { historyWithBucket } from '../bucket/past.ts'
import { FoldersError } from '../errors.ts'
import { isInForce, mayHaveLocks, stateLocksSince, untilText } from '../locks/state-locks.ts'
import type { Purge } from '../map/restore.ts'
import type { Evidence } from '../map/tampering.ts'
import type { OpenFolder, OpenFolderDeps } from '../open/open-folder.ts'
import type { FolderGuard } from '../registry/guard.ts'
import type { FolderHandle, ViewOptions } from '../registry/views.ts'
import { EvidenceSearch, type FoundSnapshot } from './evidence.ts'
import { ReleaseIntent } from './release-intent.ts'

interface Folders {
  readonly guard: FolderGuard
  get(name: string): OpenFolder | undefined
  read(name: string, signal: AbortSignal, options: ViewOptions): Promise<FolderHandle>
  write<T>(name: string, signal: AbortSignal, change: (folder: OpenFolder) => Promise<T>): Promise<T>
}

export class FolderHistory {
  readonly #deps: OpenFolderDeps
  readonly #folders: Folders

  constructor(deps: OpenFolderDeps, folders: Folders) {
    this.#deps = deps
    this.#folders = folders
  }

  /** Removes the versions at and below a path, and under its earlier names. Throws ROLE_REFUSED and FOLDER_PATH_UNKNOWN. */
  async purge(name: string, names: readonly string[], signal: AbortSignal): Promise<Purge> {
    const { guard } = this.#folders
    guard.requireRight('purgeVersions')
    return await this.#folders.write(name, signal, async ({ state, options }) => {
      // Called only to throw FOLDER_PATH_UNKNOWN if the path has no history.
      await historyWithBucket(state.nodes, state.state, { most: 1, names })
      const purged = await state.purge(names, { signal })

      // Also without roles: the intent starts a compaction at once. The usual pause lasts hours in a large folder.
      await new ReleaseIntent(this.#deps, options.id).setDue()
      return purged
    })
  }

  /**
   * Prepares the removal of a folder. Throws LOCKED if a lock forbids that, and otherwise has the holders end the locks
   * that were lifted. Also throws ROLE_REFUSED.
   */
  async requireUnlocked(name: string, { signal = new AbortController().signal }: Abortable): Promise<void> {
    const { pins, records } = this.#deps
    this.#folders.guard.requireRight('removeFolder')
    if (pins.pool.locks.maxMs === 0) return

    const open = this.#folders.get(name)
    const definition = open ?? (await records.get(name, { signal }))
    const ids = definition?.ids ?? []
    const announced = await Promise.all(ids.map((id) => pins.pool.hasNotices(id, { signal })))
    const mayBeLocked = announced.includes(true) || (open !== undefined && mayHaveLocks(open.state.state))
    if (!mayBeLocked) return

    // A paused folder is judged by its state on this machine, without asking the others.
    const isLocalStateEnough: ViewOptions['isKnown'] = async ({ options }) => options.isPaused === true
    using handle = await this.#folders.read(name, signal, { isKnown: isLocalStateEnough })
    const { nodes, state } = handle.folder.state
    const { now } = pins.pool.locks

    let hasGovernanceLockOrHold = false
    for await (const lock of stateLocksSince(nodes, undefined, state)) {
      if (isReleasableMode(lock)) hasGovernanceLockOrHold = true
      if (isInForce(lock, now))
        throw new FoldersError(
          'LOCKED',
          advise`the folder '${name}' has data that is locked ${untilText(lock)}; ${historyAdvice.seeLocks}`,
        )
    }

    // `releaseAllLocks` makes the holders end all governance locks and legal holds. That is right only if every one of
    // them has been lifted, so that the state lists none.
    if (hasGovernanceLockOrHold) return
    for (const id of ids) await pins.history.releaseAllLocks(id, { signal })
  }

  /** What the holders saw of a folder at a time. Undefined unless this is an admin, and some holder has a snapshot. */
  async evidence(folder: OpenFolder, atMs: number, options: Abortable = {}): Promise<Evidence | undefined> {
    const { guard } = this.#folders
    if (!guard.hasRoles || !guard.may('readCustody')) return undefined

    const found: FoundSnapshot[] = []
    for (const id of folder.ids) {
      const { bySource, manifests } = await this.#deps.pins.history.snapshots(id, atMs, options)
      for (const source of sources) {
        for (const snapshot of bySource[source]) found.push({ ...snapshot, id, source, manifests })
      }
    }

    const { before = [], after = [] } = Object.groupBy(found, ({ sinceMs }) => (sinceMs <= atMs ? 'before' : 'after'))
    const search = new EvidenceSearch(this.#deps, folder, atMs)
    return (await search.inEarlier(before, options)) ?? (await search.inLater(after, options))
  }
}
