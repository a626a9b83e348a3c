// Tracks the folders that were open when the peer stopped and cannot be opened now, as when their disk is mounted after
// the start. Each is reported, and retried until it opens or the user closes it.
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Turns } from '../../base/turns.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { OpenFolder } from '../open/open-folder.ts'
import { isStateLost, withoutState } from '../state/start-over.ts'
import type { FoldersDeps } from './folders-deps.ts'
import { type OpenFolderOptions, whereIs } from './open-options.ts'
import { openRows } from './open-rows.ts'

export type Unopened = Pick<OpenFolderOptions, 'id' | 'name'> & { why: string }

interface Owner {
  /** The open folders, by name. */
  open: Map<string, OpenFolder>
  turns: Turns
  names: { wake(): void }
}

export class UnopenedFolders implements Worker {
  readonly name = 'folders that could not be opened'
  readonly #byName = new Map<string, Unopened>()
  readonly #deps: FoldersDeps
  readonly #owner: Owner
  #attempts = 0

  constructor(deps: FoldersDeps, owner: Owner) {
    this.#deps = deps
    this.#owner = owner
  }

  status(): string {
    return `trying again to open ${counted(this.#byName.size, 'folder')}`
  }

  all(): Unopened[] {
    return [...this.#byName.values()].filter(({ name }) => !this.#owner.open.has(name))
  }

  get(name: string): Unopened | undefined {
    return this.#byName.get(name.normalize('NFC'))
  }

  /** Throws FOLDER_PAUSED if the folder of this name could not be opened. */
  refuse(name: string): void {
    const { why } = this.get(name) ?? {}
    if (why !== undefined)
      throw new FoldersError('FOLDER_PAUSED', `the folder '${name}' cannot be opened yet: ${why}`, { retryable: true })
  }

  giveUp(name: string): void {
    this.#byName.delete(name)
  }

  /** Tries every stored folder that is not open. */
  async openAll(): Promise<void> {
    const openDisk: FoldersDeps['openDisk'] = (state, options) =>
      this.#deps.openDisk(state, { ...options, isTriedAgain: true })
    const deps = { ...this.#deps, openDisk }

    const unopened = openRows(deps.table).filter(({ name }) => !this.#owner.open.has(name))
    for (const stored of unopened) {
      const { id, name } = stored
      try {
        const isLost = await isStateLost(deps, id)
        const options = isLost ? await withoutState(deps, stored) : stored
        this.#owner.open.set(name, await OpenFolder.open(deps, options, []))
      } catch (error) {
        if (!this.#byName.has(name))
          deps.log.warn(`the folder ${name}${whereIs(stored)} is not open yet: ${sentenceOf(error)}`)
        this.#byName.set(name, { id, name, why: sentenceOf(error) })
      }
    }
  }

  async step(): Promise<StepResult> {
    const { open, turns, names } = this.#owner
    if (this.#attempts > 0) await turns.run(() => this.openAll())

    const opened = [...this.#byName.keys()].filter((name) => open.has(name))
    for (const name of opened) {
      this.#byName.delete(name)
      names.wake()
      this.#deps.onNews?.()
    }
    if (this.#byName.size === 0) return { next: 'never' }

    this.#attempts++
    const delayMs = backOffMs(this.#attempts, { firstMs: times.folderBusyMs, mostMs: folderLimits.retryMs })
    return { next: 'later', delayMs }
  }
}
