// Checks that a disk has exactly a given name, and not just one that it treats as equal in case or Unicode form.
import { codeOf } from '../../../base/errors.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { nameOf, parentOf } from '../index/file-index.ts'
import type { InspectorDeps } from './inspected.ts'

export class ExactNames {
  readonly #deps: Pick<InspectorDeps, 'files' | 'root' | 'spellings'>
  /** The names in each directory, grouped by their Unicode form NFC. Undefined if it cannot be listed. */
  readonly #listings = new Map<string, Promise<ReadonlyMap<string, string[]> | undefined>>()

  constructor(deps: Pick<InspectorDeps, 'files' | 'root' | 'spellings'>) {
    this.#deps = deps
  }

  /**
   * False if `stat` matched only because the disk folds names. Renaming `Photo` to `photo` must not yield two files,
   * and a remote deletion of one spelling must not remove the other. Only a listing shows this, because two spellings
   * need not report the same inode.
   */
  async has(path: string, { foldsCase, unicode }: Capabilities): Promise<boolean> {
    if (!foldsCase && unicode === 'distinct') return true

    const { files, root, spellings } = this.#deps
    const folder = parentOf(path)
    const name = nameOf(path)
    if (!this.#listings.has(folder)) {
      // If the directory cannot be listed, trust `stat`.
      const listing = files.list(root.at(folder)).then(
        (all) => Map.groupBy(all.names, (listedName) => listedName.normalize()),
        (error: unknown) => (codeOf(error) === 'NOT_FOUND_PATH' ? new Map<string, string[]>() : undefined),
      )
      this.#listings.set(folder, listing)
    }

    const formsByName = await this.#listings.get(folder)
    if (!formsByName) return true

    // The disk may list a name in another Unicode form than the index has, so a single form is translated first. If the
    // directory has several forms, they are different files, and one must match exactly.
    const forms = formsByName.get(name.normalize()) ?? []
    if (forms.length === 1) return spellings.listed(folder, forms[0]!) === name
    return forms.includes(name)
  }
}
