// Records a folder's selection (the paths that this machine keeps) in an extended attribute of its top directory. If
// the peer's home directory is rolled back to before a deselection, the files that potluck removed would otherwise
// count as deleted by the user, and be deleted on every machine.
import type { FolderMode } from '../../types.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { Selection } from './selection.ts'

export interface SelectionMarkDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  mode: FolderMode
}

const attribute = 'user.potluck.selection'

export class SelectionMark {
  readonly #deps: SelectionMarkDeps
  #isScanned = false
  #attributeOnDisk: Promise<{ text: string | undefined; selection: Selection }> | undefined

  constructor(deps: SelectionMarkDeps) {
    this.#deps = deps
  }

  /** True during the first scan if the attribute's selection differs from the index's and lacks the path. */
  async excluded(path: string): Promise<boolean> {
    if (this.#isScanned) return false
    const { text, selection } = await this.#read()
    return text !== this.#currentText && selection.relation(path) !== 'selected'
  }

  /**
   * Writes the attribute, if the disk supports that. Call it after a full scan, before deselected files are removed.
   */
  async update(): Promise<void> {
    const { files, root, mode } = this.#deps
    const text = this.#currentText
    this.#isScanned = true
    if (mode === 'send') return

    const onDisk = await this.#read()
    if (onDisk.text === text) return

    await files.setNote(root.path, attribute, text)
    this.#attributeOnDisk = Promise.resolve({ text, selection: selectionIn(text) })
  }

  /** The attribute's value for the current selection. A selection that is too long is recorded as an empty one. */
  get #currentText(): string | undefined {
    const { only } = this.#deps.index.selection
    const text = only && JSON.stringify(only)
    return text && Buffer.byteLength(text) > diskLimits.noteBytesMax ? '[]' : text
  }

  #read(): Promise<{ text: string | undefined; selection: Selection }> {
    const { files, root } = this.#deps
    this.#attributeOnDisk ??= files.note(root.path, attribute).then((text) => ({ text, selection: selectionIn(text) }))
    return this.#attributeOnDisk
  }
}

function selectionIn(text: string | undefined): Selection {
  try {
    const paths: unknown = text === undefined ? undefined : JSON.parse(text)
    const isList = Array.isArray(paths) && paths.every((path) => typeof path === 'string')
    return new Selection(isList ? paths : undefined)
  } catch {
    return new Selection(undefined)
  }
}
