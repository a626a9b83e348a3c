// The baseline compares the files that are already in a directory with the folder, before the first scan. Without it,
// deleted files would return and old copies would displace current ones. It fills the file index, holds files and makes
// conflict copies (see baseline-walk.ts). It deletes nothing, and can be repeated after a crash. Renames that were made
// while the folder was closed carry over (closed-renames.ts).
//
// - The *index* has the last known state of each path. The *closed index* is the one that was saved when the folder was
//   last closed.
// - A *relocation* is a move of the folder to another directory. Either potluck moved the files (the ways `copy` and
//   `rename`), or the user did and potluck was only told where they are (`find`).
// - A *fingerprint* identifies a file or directory on its disk.
import type { Abortable } from '../../../base/abort.ts'
import type { Comparison, DiskOptions } from '../../types.ts'
import { baselineOver, pendingKey, relocationOf, saveIndex } from '../index/closed-index.ts'
import { closedIndex } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { BaselineWalk } from './baseline-walk.ts'
import { Displacer } from './displacer.ts'

/** The stored byte that marks a baseline as pending. It says what the directory contained when it was opened. */
const pendingMarks = { hasFiles: 1, wasEmpty: 2 } as const

export class Baseline {
  readonly #deps: DiskParts
  readonly #options: DiskOptions
  readonly #displacer: Displacer
  readonly #walk: BaselineWalk

  constructor(deps: DiskParts, options: DiskOptions) {
    this.#deps = deps
    this.#options = options
    this.#displacer = new Displacer(deps, options)
    this.#walk = new BaselineWalk(deps, options, this.#displacer)
  }

  /** Records durably that a newly opened disk needs a baseline. */
  static async request({ table, files }: Pick<DiskParts, 'table' | 'files'>, options: DiskOptions): Promise<void> {
    if (!options.shared) return

    // A directory that cannot be listed gets the full comparison.
    const listing = await files.list(options.path).catch(() => undefined)
    const mark = listing?.names.length === 0 ? pendingMarks.wasEmpty : pendingMarks.hasFiles
    await table.write([{ put: pendingKey(options.writer), value: Uint8Array.of(mark) }])
  }

  /** A baseline of a directory that was empty has nothing to compare, and is not shown as pending. */
  get status(): Comparison {
    const hasFilesToCompare = this.#pendingMark?.[0] === pendingMarks.hasFiles
    return { isPending: hasFilesToCompare, conflictCopies: this.#displacer.conflictCopies }
  }

  /** Runs the comparison if it is pending. It must finish before anything is scanned. */
  async establish({ signal }: Abortable): Promise<void> {
    const { table, index, turns } = this.#deps
    const { writer, shared } = this.#options
    if (!shared || !this.#pendingMark) return
    if (this.status.isPending) await shared.untilListed({ signal })

    await turns.run(async () => {
      if (!this.#pendingMark) return
      await this.#deps.root.require()

      const closed = closedIndex(table, shared.folderId)
      const relocation = relocationOf(table, writer)

      // An index's `rootIdentity` describes the root directory that it was made for.
      const hasSameFingerprint =
        Boolean(closed.rootIdentity?.fingerprint) &&
        closed.rootIdentity?.fingerprint === index.rootIdentity?.fingerprint
      const wasMovedByPotluck = relocation?.way === 'copy' || relocation?.way === 'rename'
      const isSameRoot = hasSameFingerprint || wasMovedByPotluck
      const walk = { shared, closed, isSameRoot, relocation, signal }
      await this.#walk.compare('', { ...walk, renamedTo: await this.#walk.indexRenamed(walk) })

      if (closed.hasIgnoreRecords) await index.write([{ hasIgnoreRecords: true }])

      // Remove the pending mark and the relocation.
      await table.write(baselineOver(writer))
      await closed.clear()
    })
  }

  /** Saves the index of a folder that is being closed, for the next time it is opened. */
  async save(): Promise<void> {
    const { writer, shared } = this.#options
    if (shared) await saveIndex(this.#deps, writer, shared.folderId)
    await this.#deps.table.write(baselineOver(writer))
  }

  get #pendingMark(): Uint8Array | undefined {
    return this.#deps.table.get(pendingKey(this.#options.writer))
  }
}
