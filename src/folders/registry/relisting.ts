// Before a machine joins a cluster, it withdraws the definitions of its folders (withdrawn.ts), since the cluster may
// use their names. This publishes them again afterwards. 'unreached' and `Inconclusive` mean that too few members
// answered.
import * as folderAdvice from '../../advice/folders.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { Inconclusive, requireConclusive } from '../../core/inconclusive.ts'
import { FoldersError } from '../errors.ts'
import type { Definition } from './definitions.ts'
import { freeName } from './free-name.ts'
import type { NameParts } from './name-parts.ts'
import { isWithdrawn, relisted, type Withdrawn, withdrawnFolders } from './withdrawn.ts'

export class Relisting {
  readonly #parts: NameParts

  constructor(parts: NameParts) {
    this.#parts = parts
  }

  /** Publishes the withdrawn definitions, each under a free name. False if some have to wait. */
  async relist(options: Abortable): Promise<boolean> {
    const { table, isJoining } = this.#parts.deps
    if (withdrawnFolders(table).length === 0) return true
    if (isJoining?.()) return false

    return await this.#parts.turns.run(async () => {
      for (const withdrawn of withdrawnFolders(table)) {
        const isListed = await this.#relistOne(withdrawn, options)
        if (!isListed) return false
      }
      return true
    })
  }

  /** Cancels the publication of a withdrawn folder, and returns true if there was one. */
  async drop(name: string): Promise<boolean> {
    const { table } = this.#parts.deps
    const isWaiting = (): boolean => isWithdrawn(table, name.normalize('NFC'))
    if (!isWaiting()) return false

    return await this.#parts.turns.run(async () => {
      if (!isWaiting())
        throw new FoldersError(
          'FOLDER_PAUSED',
          advise`the folder was not removed: it has just been added to the cluster, and may have a new name; ${folderAdvice.seeList}`,
        )
      await table.write([relisted(name.normalize('NFC'))])
      return true
    })
  }

  /** Publishes one withdrawn definition. False if too few members answered to choose its name. */
  async #relistOne(withdrawn: Withdrawn, options: Abortable): Promise<boolean> {
    const { records, table } = this.#parts.deps
    const { name, ids } = withdrawn
    const found = await records.find(name, options)
    if (found === 'unreached') return false
    const others = await records.list(options)
    if (others instanceof Inconclusive) return false
    const all = found ? [found, ...others] : others

    // This machine may be returning to a cluster that knows the folder, or has removed it. The folder then takes the
    // name that it has or had there. Only a folder that is new to the cluster gets a definition.
    const isOwn = (other: { ids: readonly string[] }): boolean => ids.some((id) => other.ids.includes(id))
    let newName = all.find(isOwn)?.name
    if (newName === undefined && found?.isEnded) {
      const ended = requireConclusive(await records.ended(options))
      if (ended.some(isOwn)) newName = name
    }

    newName ??= await this.#publishUnderFreeName(withdrawn, all, options)

    const folder = this.#parts.folders.get(name)
    if (newName !== name) {
      await this.#parts.beforeRename(name, newName)
      if (folder && ids.includes(folder.options.id)) await this.#parts.folders.rename(folder, newName)
    }

    await table.write([relisted(name)])
    if (this.#parts.folders.get(newName)) {
      const definition = await records.get(newName, options)
      if (definition) this.#parts.applyDefinition(definition)
    }
    return true
  }

  /** Writes the definition of a withdrawn folder, and returns its name. That is a new one if the old one is taken. */
  async #publishUnderFreeName(
    { name, ids, keepMs }: Withdrawn,
    existing: readonly Definition[],
    options: Abortable,
  ): Promise<string> {
    const { records } = this.#parts.deps
    const origin = this.#parts.origin({ hasEntries: false })
    const isTaken = existing.some((other) => other.name === name && !other.isEnded)
    const newName = isTaken ? await freeName(this.#parts, name, { id: ids[0]!, origin }, options) : name

    if (newName !== name) {
      for (const id of ids) await records.setRenamed(id, { name: newName, isMerged: false }, options)
    }

    for (const id of ids) {
      // The IDs of a merged folder get no origin, which would mark them as unrelated folders.
      const defined = ids.length === 1 ? { id, keepMs, origin } : { id, keepMs }
      await records.set(newName, defined, undefined, options)
    }
    return newName
  }
}
