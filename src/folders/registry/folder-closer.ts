// Stops synchronizing a folder: `close` on this machine, and `end` on all machines. The files stay. Both leave a row in
// the table of closed folders, from which closed-folders.ts later releases the folder's stored content.
import type { Turns } from '../../base/turns.ts'
import { unknownFolder } from '../errors.ts'
import { firstScanKey } from '../open/completeness.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { retentionKey } from '../versions/retention.ts'
import { type ClosedFolders, putClosedRow } from './closed-folders.ts'
import type { FolderNames } from './folder-names.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { FolderGuard } from './guard.ts'
import { deleteOpenRow } from './open-rows.ts'
import type { EndOptions, FolderTrash } from './trash.ts'
import type { UnopenedFolders } from './unopened.ts'

interface CloserParts {
  folders: {
    get(name: string): OpenFolder | undefined
    need(name: string): OpenFolder
    readonly guard: FolderGuard
    readonly names: FolderNames
    readonly ended: FolderTrash
    readonly unopened: UnopenedFolders
  }
  /** The open folders, by name. */
  open: Map<string, OpenFolder>
  /** Serializes opening and closing. */
  turns: Turns
  closed: ClosedFolders
}

export class FolderCloser {
  readonly #deps: FoldersDeps
  readonly #folders: CloserParts['folders']
  readonly #open: Map<string, OpenFolder>
  readonly #turns: Turns
  readonly #closed: ClosedFolders

  constructor(deps: FoldersDeps, { folders, open, turns, closed }: CloserParts) {
    this.#deps = deps
    this.#folders = folders
    this.#open = open
    this.#turns = turns
    this.#closed = closed
  }

  async end(name: string, { signal, sparedMs }: EndOptions): Promise<void> {
    this.#folders.guard.requireRight('removeFolder')
    const { records } = this.#deps

    // A machine that joins another cluster withdraws its definitions, and publishes them again later. If that is still
    // pending, only cancel it: the cluster's definition of this name may belong to another folder.
    const wasWithdrawn = await this.#folders.names.drop(name)
    const definition = wasWithdrawn ? undefined : await records.get(name, { signal })

    let ids: readonly string[] = []
    if (definition && !definition.isEnded) {
      ids = definition.ids
      this.#requireKnown(name, ids)

      await this.#folders.ended.add(definition, { signal, sparedMs })
      await records.end(name, { signal })
    } else if (!wasWithdrawn) {
      // The folder may be removed already. Removing it again ends the grace period in which its copies are kept.
      ids = await this.#folders.ended.stopSparing(name, { signal })
      this.#requireKnown(name, ids)
    }

    if (this.#folders.get(name)) return await this.close(name, { hasEnded: true })

    // The folder is not open here. Record it as closed anyway, so that members' copies are released even if no machine
    // has it open.
    const hasEnded = true
    await this.#deps.table.write(ids.map((id) => putClosedRow(this.#deps.clock, { id, name }, hasEnded)))
    this.#closed.checkSoon()
  }

  /** `hasEnded`: the folder was removed from the cluster, and not only closed here. */
  async close(name: string, { hasEnded }: { hasEnded: boolean }): Promise<void> {
    const id = this.#localIdOf(name)
    const { records, table, membership } = this.#deps

    await this.#turns.run(async () => {
      // The folder may be closed already: after a removal, both `end` and the record's change notification close it.
      const folder = this.#folders.get(name)
      const closing = folder?.options ?? this.#folders.unopened.get(name)
      if (closing?.id !== id) return

      this.#open.delete(closing.name)
      this.#folders.unopened.giveUp(closing.name)
      await folder?.[Symbol.asyncDispose]()

      try {
        // Remove the head before the table row. Others rely on this machine while its head exists, so after a crash
        // the folder must not be closed with its head still published.
        await records.removeHead(id, membership.self)
      } finally {
        await table.write([
          deleteOpenRow(closing.name),
          { delete: retentionKey(id) },
          { delete: firstScanKey(id) },
          putClosedRow(this.#deps.clock, closing, hasEnded),
        ])
        this.#closed.checkSoon()
        await folder?.disk.forget()
        await folder?.state.leaveDisk()
      }
    })
  }

  /** The ID of a folder that is open here, or that has failed to open. Throws FOLDER_UNKNOWN for any other. */
  #localIdOf(name: string): string {
    const unopened = this.#folders.get(name) ? undefined : this.#folders.unopened.get(name)
    return unopened ? unopened.id : this.#folders.need(name).options.id
  }

  /** Throws FOLDER_UNKNOWN if the cluster has no ID for this name, and no such folder is open here either. */
  #requireKnown(name: string, ids: readonly string[]): void {
    if (ids.length === 0 && !this.#folders.get(name)) throw unknownFolder(name)
  }
}
