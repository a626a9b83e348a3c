// Upgrades the *form* of a folder's map: the revision of the format of its tree of names. A map is upgraded only when
// it has to be, so that older versions of potluck can read it: to form 2 when it is large, has dates before 1970 or is
// purged selectively, to form 3 for features that potluck 0.2.0 would destroy, and to form 4 for long names.
import type { Abortable } from '../../base/abort.ts'
import { FilesError } from '../../content/files/errors.ts'
import { folderLimits } from '../limits.ts'
import { hasEarlyDate } from '../map/dates.ts'
import { upgradeState } from '../map/join.ts'
import { longNamesIn, pathFault } from '../map/names.ts'
import { storedLongNames } from '../map/paths.ts'
import type { Put } from '../map/put.ts'
import type { State } from '../map/types.ts'
import type { Changing } from './blocks.ts'
import type { StatePolicy } from './policy.ts'

/** Passed as the number of added items, this makes even a small map count as large, so that it is upgraded. */
export const asIfLarge = Number.POSITIVE_INFINITY

/** The folder's `SharedState` (state.ts). */
interface Shared {
  readonly state: State
  readonly policy: StatePolicy
  mayUpgrade(): boolean
  /** Stores the result of `upgradedIfLarge`. */
  adapt(options: Abortable, addedItems: number): Promise<void>
}

/** Runs `work` under the folder's lock, and makes the state that it returns the current one. */
type Change = <T>(options: Abortable, work: (deps: Changing) => Promise<{ state: State; result: T }>) => Promise<T>

export class FormUpgrades {
  readonly #shared: Shared
  readonly #change: Change

  constructor(shared: Shared, change: Change) {
    this.#shared = shared
    this.#change = change
  }

  /** Upgrades a large folder to form 2. A small one would gain nothing, and stays readable by an older potluck. */
  async upgradedIfLarge(deps: Parameters<typeof upgradeState>[0], added: number): Promise<State> {
    const isLarge = (this.#shared.state.top?.items ?? 0) + added >= folderLimits.upgradedItems
    const isDue = isLarge && this.#shared.state.form === 1 && this.#shared.mayUpgrade()
    return isDue ? await upgradeState(deps, this.#shared.state) : this.#shared.state
  }

  /**
   * Returns the paths that cannot be stored, each with NAME_INVALID or UPGRADE_NEEDED. A new long name needs form 4 of
   * the map, to which this upgrades if possible.
   */
  async admitPaths(paths: readonly string[], { signal }: Abortable): Promise<ReadonlyMap<string, Error>> {
    const refused = new Map<string, Error>()
    const withLongNames: string[] = []
    for (const path of paths) {
      const fault = pathFault(path)
      if (fault) refused.set(path, new FilesError('NAME_INVALID', `a folder cannot hold this entry: ${fault}`))
      else if (longNamesIn(path).length > 0) withLongNames.push(path)
    }
    if (withLongNames.length === 0 || this.#shared.state.form >= 4) return refused

    const refusal = await this.#shared.policy.longNamesRefusal({ signal })
    return await this.#change({ signal }, async (deps) => {
      if (!refusal) return { state: await upgradeState(deps, this.#shared.state, 4), result: refused }

      // Without the upgrade, only long names that the map already has are accepted.
      const stored = await storedLongNames(deps.nodes, this.#shared.state.top, withLongNames)
      for (const path of withLongNames) {
        if (!longNamesIn(path).every((name) => stored.has(name))) refused.set(path, refusal)
      }
      return { state: this.#shared.state, result: refused }
    })
  }

  /** Sets dates before 1970 to the start of 1970, if the state cannot store them. */
  async withStorableDates(puts: readonly Put[], options: Abortable): Promise<readonly Put[]> {
    if (!puts.some(({ item }) => hasEarlyDate(item))) return puts
    if (await this.admitEarlyDates(options)) return puts
    return puts.map((put) => (hasEarlyDate(put.item) ? { ...put, item: { ...put.item, mtimeMs: 0 } } : put))
  }

  /**
   * Tries to make the state able to store dates before 1970, and returns whether it can. Such a date is stored in an
   * extension, so it needs form 2 of the map, which potluck 0.1 cannot read. The state is upgraded only if every member
   * can read that form.
   */
  async admitEarlyDates({ signal }: Abortable): Promise<boolean> {
    if (this.#shared.state.form > 1) return true

    if (!this.#shared.mayUpgrade()) {
      // This only queries the members whose version is unknown. A refusal is harmless: the form then stays as it is.
      await this.#shared.policy.requireUpgraded('a date before 1970', { signal }).catch(() => {})
    }

    await this.#shared.adapt({ signal }, asIfLarge)
    return this.#shared.state.form > 1
  }

  /** Upgrades the state for a feature that potluck 0.2.0 would destroy. Throws UPGRADE_NEEDED, naming the members. */
  async requireForm3(feature: string, options: Abortable = {}): Promise<void> {
    if (this.#shared.state.form >= 3) return
    await this.#shared.policy.requireUpgraded(feature, options)
    await this.#change(options, async (deps) => ({
      state: await upgradeState(deps, this.#shared.state, 3),
      result: undefined,
    }))
  }
}
