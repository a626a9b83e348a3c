// A removed ("ended") folder can be restored with all its versions during the trash period. Meanwhile the machines that
// had it open keep its state (closed-folders.ts), members keep their copies, and a record describes it.
// That record (`Ended`) also carries the settings to restore, such as how long versions are kept (`keepMs`).

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { type Concluded, mapRead, requireConclusive } from '../../core/inconclusive.ts'
import { times } from '../../core/times.ts'
import { FoldersError } from '../errors.ts'
import { lastLocalState } from '../state/roots.ts'
import type { Definition } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { FolderGuard } from './guard.ts'
import type { Ended } from './records.ts'

export type EndOptions = Abortable & Partial<Pick<Ended, 'sparedMs'>>

/** How long a removed folder can be restored: its optional grace period (`sparedMs`), and then the trash period. */
export const restorableMs = ({ sparedMs = 0 }: Ended): number => sparedMs + times.trashMs

export class FolderTrash {
  readonly #deps: FoldersDeps
  readonly #guard: FolderGuard

  constructor(deps: FoldersDeps, guard: FolderGuard) {
    this.#guard = guard
    this.#deps = deps
  }

  /** Records a folder's last states. Call it before removing the folder, because machines then remove their heads. */
  async add({ name, ids, keepMs, createdMs }: Definition, { sparedMs, ...options }: EndOptions): Promise<void> {
    const { records, store, clock } = this.#deps
    const states = new Set<string>()
    for (const id of ids) {
      const published = requireConclusive(await records.heads(id, options)).map(({ root }) => root)
      const replicated = requireConclusive(await records.replicatedStates([id], options))
      for (const state of [lastLocalState(store.pins, id), ...published, ...replicated]) {
        if (state) states.add(state.toString())
      }
    }

    const atMs = Math.max(0, Math.round(clock.nowMs()))
    if (states.size > 0)
      await records.setEnded({ name, ids, keepMs, atMs, states: [...states], sparedMs, createdMs }, options)

    // In a cluster with roles any member could forge a removal, so members keep removed content (in *custody*) until an
    // admin releases it. This release takes effect after the trash period.
    if (this.#guard.hasRoles) {
      for (const id of ids) await this.#deps.pins.history.releaseFolderCustody(id, options)
    }
  }

  /** Ends the grace period (`sparedMs`) of removed folders with this name, and returns their IDs. */
  async stopSparing(name: string, options: Abortable): Promise<string[]> {
    const { records, clock } = this.#deps
    const all = requireConclusive(await this.list(options))
    const spared = all.filter((ended) => ended.name === name.normalize('NFC') && ended.sparedMs)

    const atMs = Math.max(0, Math.round(clock.nowMs()))
    for (const ended of spared) await records.setEnded({ ...ended, atMs, sparedMs: undefined }, options)
    return spared.flatMap(({ ids }) => ids)
  }

  /** The folders that can be restored, newest first. */
  async list(options: Abortable): Promise<Concluded<Ended[]>> {
    const { records, pins } = this.#deps
    const isRestorable = (ended: Ended): boolean => {
      const removedAtMs = ended.atMs
      const cutoffMs = pins.passed.expiredBeforeMs(restorableMs(ended))
      return removedAtMs > cutoffMs
    }
    return mapRead(await records.ended(options), (all) => all.filter(isRestorable).sort((a, b) => b.atMs - a.atMs))
  }

  /**
   * Restores a removed folder. No machine reopens it automatically, because its path may have other files by now.
   * Throws FOLDER_EXISTS and ROLE_REFUSED.
   */
  async restore(ended: Ended, options: Abortable): Promise<void> {
    const { records, pins } = this.#deps
    const { name, ids, keepMs, states, createdMs } = ended
    this.#guard.requireRight('restoreFolder')

    const definition = await records.get(name, options)
    if (definition?.ids.some((id) => !ids.includes(id)))
      throw new FoldersError(
        'FOLDER_EXISTS',
        `another folder is called '${name}' now; remove that folder before restoring this one`,
      )

    // Withdraw the release that `add` wrote, so that members do not free the content.
    if (this.#guard.hasRoles) {
      for (const id of ids) await pins.history.withdrawFolderRelease(id, options)
    }
    for (const id of ids) await records.set(name, { id, keepMs, createdMs }, definition?.version, options)

    // List the last states as pinned, so that any machine that opens the folder merges them, even if it never had the
    // folder.
    await records.setPinned(ids[0]!, states, options)
    for (const state of states) await pins.restore(CID.parse(state), options)
    for (const id of ids) await pins.pool.restore(id, options)

    await records.forgetEnded(ended, options)
  }
}
