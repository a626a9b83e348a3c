// Opens and reopens folders. Each open folder has a row in the table, from which it is opened again at the next start.
// The caller must serialize these calls with each other, and with the closing of folders.
import type { TableOperation } from '../../core/ports.ts'
import { FoldersError } from '../errors.ts'
import { firstScanKey } from '../open/completeness.ts'
import { OpenFolder } from '../open/open-folder.ts'
import { dropState } from '../state/roots.ts'
import { isStateLost } from '../state/start-over.ts'
import { deleteClosedRow, putClosedRow } from './closed-folders.ts'
import type { FoldersDeps } from './folders-deps.ts'
import { type OpenFolderOptions, type OpenFolderRequest, requireApart } from './open-options.ts'
import { deleteOpenRow, newWriter, putOpenRow } from './open-rows.ts'

export class FolderOpener {
  /** Set when the peer stops or leaves its cluster. No folder is opened after that. */
  isStopped = false
  readonly #deps: FoldersDeps
  /** The open folders, by name. */
  readonly #open: Map<string, OpenFolder>

  constructor(deps: FoldersDeps, open: Map<string, OpenFolder>) {
    this.#deps = deps
    this.#open = open
  }

  /** Opens a folder under a new writer ID, and stores its row. `isNew`: this machine has just shared the folder. */
  async open(
    given: Omit<OpenFolderOptions, 'writer' | 'author'>,
    ids: readonly string[],
    { isNew = false } = {},
  ): Promise<OpenFolder> {
    const { table, random, machine } = this.#deps
    const name = given.name.normalize('NFC')
    this.requireFree(given)
    this.#requireRunning()

    const options = { ...given, name, writer: newWriter(machine(), random), author: undefined, skipsSystemFiles: true }
    const { id } = options
    if (await isStateLost(this.#deps, id)) await dropState(this.#deps.store.pins, id, { kind: 'damaged' })

    // Write the row first, so that even the earliest changes are found after a crash.
    const operations = [putOpenRow(options), deleteClosedRow(id)]
    if (isNew && options.path !== undefined) operations.push({ put: firstScanKey(id), value: Uint8Array.of(1) })
    await table.write(operations)

    try {
      const folder = await OpenFolder.open(this.#deps, options, ids, { isNew })
      folder.isKnown = true
      this.#open.set(name, folder)
      return folder
    } catch (error) {
      const hasEnded = false
      await table.write([deleteOpenRow(name), putClosedRow(this.#deps.clock, options, hasEnded)])
      throw error
    }
  }

  /**
   * Reopens a folder with new options, or with the old ones if that fails. The new options are stored before the
   * folder is closed. With `prepare`, they are stored only after that has run on the closed folder, together with the
   * table operations that it returns.
   */
  async reopen(
    folder: OpenFolder,
    next: OpenFolderOptions,
    prepare?: () => Promise<TableOperation[]>,
  ): Promise<OpenFolder> {
    this.#requireRunning()
    const open = async (options: OpenFolderOptions): Promise<OpenFolder> => {
      const opened = await OpenFolder.open(this.#deps, options, folder.ids, { before: folder })
      this.#open.set(options.name, opened)
      return opened
    }

    await folder.state.storeRoot()
    if (!prepare) await this.#deps.table.write([putOpenRow(next)])

    try {
      await folder[Symbol.asyncDispose]()
      if (prepare) await this.#deps.table.write([...(await prepare()), putOpenRow(next)])
      return await open(next)
    } catch (error) {
      this.#open.delete(next.name)
      await this.#deps.table.write([deleteOpenRow(next.name), putOpenRow(folder.options)])
      await open(folder.options)
      throw error
    }
  }

  #requireRunning(): void {
    if (this.isStopped)
      throw new FoldersError('FOLDER_PAUSED', 'this peer stopped or left its cluster during the operation')
  }

  /** Throws if an open folder other than `except` conflicts with the name or the directory of `request`. */
  requireFree(request: OpenFolderRequest, except?: OpenFolder): void {
    for (const folder of this.#open.values()) {
      if (folder !== except) requireApart(request, folder.options)
    }
  }
}
