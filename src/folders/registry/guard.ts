// Applies roles to folders: checks which changes need an admin, and announces retention periods to the holders. In a
// cluster without roles it refuses nothing and announces nothing.

import type { Abortable } from '../../base/abort.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import { type Action, equalRights, may, type Rights, requireRight } from '../../core/rights.ts'
import { ReleaseIntent } from '../versions/release-intent.ts'
import { chooseRetention, type Retention, type RetentionChange } from '../versions/retention.ts'
import type { Definition } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { RetentionSetting } from './records.ts'

export class FolderGuard {
  readonly #deps: FoldersDeps
  readonly #rights: Rights

  constructor(deps: FoldersDeps) {
    this.#deps = deps
    this.#rights = deps.rights ?? equalRights
  }

  get hasRoles(): boolean {
    return this.#rights.hasRoles
  }

  get isRestricted(): boolean {
    return this.#rights.isRestricted
  }

  may(action: Action): boolean {
    return may(this.#rights, this.#deps.membership.self, action)
  }

  /** Throws ROLE_REFUSED. */
  requireRight(action: Action): void {
    requireRight(this.#rights, this.#deps.membership.self, action)
  }

  /** `open`: the folder, if it is open here. Throws ROLE_REFUSED. */
  async changeRetention(
    { ids, keepMs: initialMs }: Definition,
    change: RetentionChange,
    { open, signal }: Abortable & { open: { options: { id: string }; retention: Retention } | undefined },
  ): Promise<RetentionSetting> {
    const { records, pins, clock } = this.#deps
    const local = open?.retention ?? { keepMs: initialMs, historyMaxBytes: undefined }
    const settings = requireConclusive(await records.retention(ids, { signal }))
    const currentSetting = chooseRetention(settings, local.keepMs, this.#rights) ?? local

    const { keepMs = currentSetting.keepMs, historyMaxBytes = currentSetting.historyMaxBytes } = change
    const isShorter = keepMs < currentSetting.keepMs
    if (this.hasRoles) {
      if (isShorter || change.historyMaxBytes !== undefined) this.requireRight('shortenRetention')
      for (const id of ids) await pins.history.statePeriod(id, keepMs, { signal })
      // Let the holders give up the versions that expire under the shorter period.
      if (isShorter && open) await new ReleaseIntent(this.#deps, open.options.id).awaitExpiry(keepMs)
    }

    const setting = {
      keepMs,
      historyMaxBytes: historyMaxBytes || undefined,
      atMs: Math.max(0, Math.round(clock.nowMs())),
    }
    await records.setRetention(ids, setting, { signal })
    return setting
  }

  /**
   * Decides whether to close an open folder whose ID is missing from its definition. Returns true if an admin removed
   * the folder. If it is certain that no admin did, the definition is written again, as a sibling of any value that
   * replaced it.
   */
  async confirmEnd(
    { name, id, keepMs }: { name: string; id: string; keepMs: number },
    found: Definition | undefined,
    options: Abortable = {},
  ): Promise<boolean> {
    const { records, pins } = this.#deps
    if (found?.isEnded && found.authors.some((peer) => may(this.#rights, peer, 'removeFolder'))) return true

    // `isReleased` is undefined if the answer is uncertain.
    const isReleased = await pins.history.isFolderReleased(id, options)
    if (isReleased) return true

    // `records.ended` covers folders that were removed before the cluster had roles.
    const ended = requireConclusive(await records.ended(options))
    if (ended.some(({ ids }) => ids.includes(id))) return true

    if (isReleased === false) await records.set(name, { id, keepMs }, undefined, options)
    return false
  }
}
