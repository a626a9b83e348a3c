// Rereads the definitions of the folders that are open here, because a notification may have been missed.

import type { StepResult, Worker } from '../base/worker.ts'
import { times } from '../core/times.ts'
import type { FolderGuard } from './guard.ts'
import type { OpenFolder } from './open-folder.ts'
import type { Definition, FolderRecords } from './records.ts'

interface Folders {
  all(): OpenFolder[]
  get(name: string): OpenFolder | undefined
  heard(definition: Definition): void
  readonly guard: FolderGuard
}

export class DefinitionPoller implements Worker {
  readonly name = 'names of folders'
  readonly #folders: Folders
  readonly #records: FolderRecords

  constructor(folders: Folders, records: FolderRecords) {
    this.#folders = folders
    this.#records = records
  }

  status(): string {
    return `${this.#folders.all().length} folders are open here`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { guard } = this.#folders
    const all = this.#folders.all()
    for (const folder of all) {
      const { name } = folder.options
      const known = await this.#records.find(name, { signal })
      // What was known before it was shared anew would close it.
      if (this.#folders.get(name) !== folder || known === 'unreached') continue
      if (known) this.#folders.heard(known)
      // In another cluster, no other machine has a head of it.
      else if (guard.isRestricted && (folder.isKnown || folder.others.length > 0))
        await guard.confirmEnd(folder.options, undefined, { signal })
      else if (!folder.isKnown) folder.isKnown = false
    }
    const areKnown = all.every(({ isKnown }) => isKnown)
    return { next: 'later', delayMs: areKnown ? times.folderHeadsEveryMs : times.folderAgainMs }
  }
}
