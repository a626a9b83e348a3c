// Rewrites the records of folders that were lost with the members that stored them. Otherwise nobody could open those
// folders or remove their groups. The results 'unreached' and `Inconclusive` mean that too few members have answered.
import type { Abortable } from '../../base/abort.ts'
import { Inconclusive, requireConclusive } from '../../core/inconclusive.ts'
import { freeName } from './free-name.ts'
import type { NameParts } from './name-parts.ts'

/**
 * The retention period given to a folder whose record was lost. It is very long, because the default could expire
 * versions earlier than the lost setting allowed.
 */
const unknownKeepMs = 100 * 365 * 86_400_000

export class LostRecords {
  readonly #parts: NameParts
  /** The members at the last step. */
  #members: ReadonlySet<string> = new Set()
  /**
   * The IDs of the folders whose records were checked since a member was last lost. Undefined before the first loss or
   * check.
   */
  #checkedIds: Set<string> | undefined

  constructor(parts: NameParts) {
    this.#parts = parts
  }

  async restoreAll(options: Abortable): Promise<void> {
    const { records, membership, pins } = this.#parts.deps
    const members = new Set<string>(membership.view().members.map(({ peer }) => peer))
    const hasLostMember = !this.#members.isSubsetOf(members)
    if (hasLostMember) this.#checkedIds = new Set()
    this.#members = members

    for (const { id, name, by } of pins.pool.coordinatedFolders()) {
      if (!this.#needsCheck({ id, by }, members)) continue

      // The folder is not lost if its name has a definition, or if it was renamed or removed.
      const found = (await records.find(name, options)) ?? (await records.renamed(id, options))
      if (found === 'unreached') continue
      if (!found) {
        const ended = await records.ended(options)
        if (ended instanceof Inconclusive) continue
        if (!ended.some(({ ids }) => ids.includes(id))) await this.restore({ id, name }, options)
      }

      this.#checkedIds ??= new Set()
      this.#checkedIds.add(id)
    }
  }

  /** After a member is lost, each folder is checked once. `by` is the machine that the folder's groups name. */
  #needsCheck({ id, by }: { id: string; by: string }, members: ReadonlySet<string>): boolean {
    if (this.#checkedIds) return !this.#checkedIds.has(id)

    // No loss has been seen since the start, but one may have happened before it.
    return !members.has(by)
  }

  /**
   * Writes the record of a folder that has groups, unless the record exists. The folder gets another name if its own is
   * taken.
   */
  async restore({ id, name }: { id: string; name: string }, options: Abortable): Promise<void> {
    const { records, log } = this.#parts.deps
    const all = requireConclusive(await records.list(options))
    if (all.some(({ ids }) => ids.includes(id))) return

    const origin = { ...this.#parts.origin({ hasEntries: true }), machine: 'restored' }
    const isTaken = all.some((other) => other.name === name)
    const newName = isTaken ? await freeName(this.#parts, name, { id, origin }, options) : name

    log.warn(`the record of the folder '${newName}' was lost; it is written again`)
    const replaced = await records.get(newName, options)
    await records.set(newName, { id, keepMs: unknownKeepMs }, replaced?.version, options)
  }
}
