// Records a folder's selection on its disk, as an extended attribute of the top directory. A home that is rolled back to before a
// deselection would otherwise take the files that the program removed for deletions, and delete them on every machine.
import type { FolderMode } from '../../types.ts'
import type { Memory } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Root } from '../fs/root.ts'
import { Selection } from './selection.ts'
import type { UserFiles } from '../fs/user-files.ts'

export interface SelectionMarkDeps {
  files: UserFiles
  memory: Memory
  root: Root
  mode: FolderMode
}

const attribute = 'user.potluck.selection'

export class SelectionMark {
  readonly #deps: SelectionMarkDeps
  #isScanned = false
  #found: Promise<{ text: string | undefined; selection: Selection }> | undefined

  constructor(deps: SelectionMarkDeps) {
    this.#deps = deps
  }

  /** During the first scan: true if the disk was last used with another selection than the home has, and that one left the path out. */
  async leftOut(path: string): Promise<boolean> {
    if (this.#isScanned) return false
    const { text, selection } = await this.#read()
    return text !== this.#text && selection.relation(path) !== 'selected'
  }

  /** After a full scan, which every removal of deselected files waits for. Not every disk has such attributes. */
  async update(): Promise<void> {
    const { files, root, mode } = this.#deps
    const text = this.#text
    this.#isScanned = true
    if (mode === 'send' || (await this.#read()).text === text) return
    await files.setNote(root.path, attribute, text)
    this.#found = Promise.resolve({ text, selection: selectionIn(text) })
  }

  /** A selection that is too long is recorded as one that has nothing. */
  get #text(): string | undefined {
    const { only } = this.#deps.memory.selection
    const text = only && JSON.stringify(only)
    return text && Buffer.byteLength(text) > diskLimits.noteBytesMax ? '[]' : text
  }

  #read(): Promise<{ text: string | undefined; selection: Selection }> {
    const { files, root } = this.#deps
    this.#found ??= files.note(root.path, attribute).then((text) => ({ text, selection: selectionIn(text) }))
    return this.#found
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
