// Read-only views of folders that are not open on this machine. A view has its own copy of the state, so reading
// changes nothing that the machine keeps or publishes. It is dropped after an idle period, and after a restart.
import { sentenceOf } from '../../base/errors.ts'
import { Turns } from '../../base/turns.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { OpenFolder, type OpenFolderDeps, viewStateId } from '../open/open-folder.ts'
import { dropState } from '../state/roots.ts'
import type { Definition } from './definitions.ts'

/** A folder that stays readable until this is disposed of. */
export interface FolderHandle extends Disposable {
  readonly folder: OpenFolder
}

export interface ViewOptions {
  /** True if this machine's state has what the caller wants, so that the other machines need not be asked. */
  isKnown?: (folder: OpenFolder) => Promise<boolean>
}

interface View {
  folder: OpenFolder
  readers: number
  cancelExpiry?: () => void
}

const prefix = 'view/'

export class FolderViews implements AsyncDisposable {
  readonly #deps: OpenFolderDeps
  /** By folder ID. */
  readonly #views = new Map<string, View>()
  readonly #turns = new Turns()
  #isClosed = false

  constructor(deps: OpenFolderDeps) {
    this.#deps = deps
  }

  /** Drops the states of an earlier process's views. */
  async recover(): Promise<void> {
    for (const [key] of [...this.#deps.table.range({ from: prefix, to: 'view0' })])
      await this.#dropState(key.slice(prefix.length))
  }

  acquire(definition: Definition): Promise<FolderHandle> {
    return this.#turns.run(async () => {
      if (this.#isClosed) throw new FoldersError('FOLDER_PAUSED', 'this peer has stopped or left its cluster')

      const view = this.#views.get(definition.ids[0]!) ?? (await this.#open(definition))
      view.folder.follow(definition.ids)
      view.cancelExpiry?.()
      view.readers++
      return { folder: view.folder, [Symbol.dispose]: () => this.#release(view) }
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#turns.run(async () => {
      this.#isClosed = true
      for (const { folder, cancelExpiry } of this.#views.values()) {
        cancelExpiry?.()
        await folder[Symbol.asyncDispose]()
      }
      this.#views.clear()
    })
  }

  async #open({ name, ids, keepMs }: Definition): Promise<View> {
    const id = ids[0]!
    await this.#deps.table.write([{ put: prefix + id, value: Uint8Array.of(1) }])

    const options = { name, id, keepMs, path: undefined, writer: 'view~', author: undefined, isView: true }
    const folder = await OpenFolder.open(this.#deps, { ...options, mode: 'both' }, ids)
    folder.isKnown = true

    const view = { folder, readers: 0 }
    this.#views.set(id, view)
    return view
  }

  #release(view: View): void {
    view.readers--
    if (view.readers > 0 || this.#isClosed) return

    const { id, name } = view.folder.options
    const expire = async (): Promise<void> => {
      if (view.readers > 0 || this.#views.get(id) !== view) return
      this.#views.delete(id)
      await view.folder[Symbol.asyncDispose]()
      await this.#dropState(id)
    }

    view.cancelExpiry = this.#deps.clock.timer(folderLimits.viewIdleMs, () => {
      this.#turns.run(expire).catch((error: unknown) => {
        this.#deps.log.warn(
          `the cached file list of the folder '${name}' cannot be released until the next start: ${sentenceOf(error)}`,
        )
      })
    })
  }

  async #dropState(id: string): Promise<void> {
    await dropState(this.#deps.store.pins, viewStateId(id), { kind: 'cache' })
    await this.#deps.table.write([{ delete: prefix + id }])
  }
}
