// Applies to an open folder what other machines have done to it: a rename, a merge or a removal. The caller holds the
// `turns` lock. The result 'unreached' means that too few members have answered a read.
import type { Abortable } from '../../base/abort.ts'
import { logged } from '../../base/failures.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Definition } from './definitions.ts'
import type { NameParts } from './name-parts.ts'
import { whereIs } from './open-options.ts'

/** Whether a rename or merge of a folder was applied here, does not exist, or must be tried again. */
type RenameOutcome = 'followed' | 'none' | 'retry'

export class RenameFollower {
  readonly #parts: NameParts

  constructor(parts: NameParts) {
    this.#parts = parts
  }

  /** Handles an open folder whose ID is missing from its name's definition: it was renamed, merged or removed. */
  async followOrClose(folder: OpenFolder, found: Definition): Promise<void> {
    const { guard } = this.#parts.folders
    const { name, id } = folder.options
    const isOpen = (): boolean => this.#parts.folders.get(name)?.options.id === id
    if (!isOpen()) return

    const rename = await this.followRename(this.#parts.folders.get(name)!, {})
    if (rename === 'followed') return
    // The folder may have been renamed. Wait until that is known, unless the definition says that it has ended.
    if (rename === 'retry' && !found.isEnded) return

    // A rival is about to get a new name.
    if (found.rivals.some((rival) => rival.id === id)) return

    // Where not all members are admins, only an admin's removal counts.
    if (guard.isRestricted && !(await guard.confirmEnd(folder.options, found))) return

    // The folder may have been closed or replaced during these reads.
    if (!isOpen()) return

    this.#parts.deps.log.info(
      `the folder '${name}'${whereIs(folder.options)} has been removed from the cluster; its local files are kept`,
    )
    await this.#parts.folders.close(name, { hasEnded: found.isEnded && folder.isKnown === true })
  }

  /** Applies a rename or merge of an open folder, if there was one. */
  async followRename(folder: OpenFolder, options: Abortable): Promise<RenameOutcome> {
    const { records } = this.#parts.deps
    const { name, id, path } = folder.options

    const renamed = await records.renamed(id, options)
    if (renamed === 'unreached') return 'retry'
    if (!renamed || renamed.name === name) return 'none'

    const found = await records.find(renamed.name, options)
    if (found === 'unreached') return 'retry'
    if (!found?.ids.includes(id)) return 'none'

    if (!renamed.isMerged) await this.#parts.beforeRename(name, found.name)

    // Wait while an unrelated folder is open here under the new name.
    const other = this.#parts.folders.get(found.name)
    if (other && !found.ids.includes(other.options.id)) return 'retry'

    // After a merge this machine may have the folder open twice. One is closed, and its directory keeps its files. The
    // one that has the new name already stays, unless only this one has a directory.
    if (!other) {
      await this.#parts.folders.rename(folder, found.name)
    } else if (other.options.path === undefined && path !== undefined) {
      await this.#mergeAndClose(other, { into: folder }, options)
      await this.#parts.folders.rename(folder, found.name)
    } else {
      await this.#mergeAndClose(folder, { into: other }, options)
    }

    this.#parts.applyDefinition(found)
    return 'followed'
  }

  async #mergeAndClose(folder: OpenFolder, { into }: { into: OpenFolder }, options: Abortable): Promise<void> {
    await folder.disk
      .scan(options)
      .catch(logged(this.#parts.deps.log, 'scan a folder before closing it', options.signal))
    if (folder.state.cid) await into.state.join(folder.state.cid, options)
    await this.#parts.folders.close(folder.options.name)
  }
}
