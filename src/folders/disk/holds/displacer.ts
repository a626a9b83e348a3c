// Deals with an existing file that the baseline (baseline.ts) finds to be deleted, outdated or different in the folder.
// It renames the file to a conflict copy, or *holds* it: the file is neither shared nor overwritten until the user
// decides. The methods return the index changes that their caller has yet to write.

import type { CID } from 'multiformats/cid'
import { isRuleFile } from '../../ignore/patterns.ts'
import { conflictName } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import type { DiskOptions, HoldReason } from '../../types.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { pathIn } from '../fs/inspector.ts'
import { type IndexChange, nameOf, parentOf } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import type { Existing } from './existing-files.ts'
import { unmatchedStat } from './held-files.ts'

/** `cid` is undefined if it was not needed, or the file cannot be read. */
export type Found = Inspected & Existing & { cid: CID | undefined }

export class Displacer {
  /** The number of conflict copies that were made and will be shared. */
  conflictCopies = 0
  /** Directories with renames that are not durable yet. */
  readonly unsynced = new Set<string>()
  readonly #deps: DiskParts
  readonly #options: DiskOptions

  constructor(deps: DiskParts, options: DiskOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** The index changes that hold a file. */
  hold({ path, diskStat, cid, versions, isMount }: Found, reason: HoldReason): IndexChange[] {
    const { mode } = this.#options
    // A receive-only folder reports a local change instead.
    if (mode === 'receive') return []

    const hold = { path, reason, stat: diskStat, cid }
    if (mode !== 'send') return [{ hold }]

    // A send-only folder has no queue of remote changes, so also index the version that accepting the file would
    // replace. `unmatchedStat` matches no real file.
    const current = versions.find(({ isCurrent }) => isCurrent)
    if (!current) return [{ hold }]

    const { item, tag } = current
    return [{ hold }, { entry: { path, tag, item, stat: { ...unmatchedStat, kind: item.type }, isMount } }]
  }

  /**
   * Renames a local file to a conflict copy, to free its path for the folder's version. Holds it instead if it cannot
   * be renamed safely. Does nothing in a receive-only folder, or for an ignore file.
   */
  async displace(found: Found, reason: 'outdated' | 'different'): Promise<IndexChange[]> {
    const { files, root, index, inspector, exclusions, clock } = this.#deps
    const { path, diskStat, cid } = found
    // Do not rename an ignore file: under another name, its rules would not apply until it is shared.
    if (this.#options.mode === 'receive' || isRuleFile(path)) return []

    if (diskStat.kind === 'folder') await this.#holdBelow(path)
    const name = conflictName(nameOf(path), machineOf({ writer: this.#options.writer }), clock.nowMs())
    const copy = pathIn(parentOf(path), name)

    const isMovable = this.#options.mode === 'both' && diskStat.kind !== 'folder' && found.journals.paths.length === 0
    if (!isMovable || !exclusions.tracked.has(copy)) return this.hold(found, reason)
    const used = await inspector.inUse([found])
    if (used.size > 0) return this.hold(found, reason)

    // The conflict copy of an outdated file is held instead of shared, since the folder's history has its content.
    // Inside `.git` it is shared anyway, so that the repair of git repositories sees it.
    const isShared = reason === 'different' || path.split('/').includes('.git')
    if (!isShared) await index.write([{ hold: { path: copy, reason, stat: diskStat, cid } }])

    const isMoved = await files.move(root.at(path), root.at(copy)).catch(() => false)
    if (!isMoved) return [{ released: copy }, ...this.hold(found, reason)]

    this.unsynced.add(parentOf(path))
    if (isShared) this.conflictCopies++
    return []
  }

  /**
   * Holds everything in a local directory at whose path the folder has a file. Sharing anything inside the directory
   * would displace that file.
   */
  async #holdBelow(directory: string): Promise<void> {
    const { inspector, index } = this.#deps
    const { names } = await inspector.list(directory).catch(() => ({ names: [] as string[] }))

    const holds: IndexChange[] = []
    for (const inspected of await inspector.at(names.map((name) => pathIn(directory, name)))) {
      if (isInaccessible(inspected) || !isIncluded(this.#deps, inspected)) continue

      const { path, diskStat } = inspected
      if (diskStat!.kind === 'folder') await this.#holdBelow(path)
      holds.push({ hold: { path, reason: 'different', stat: diskStat, cid: undefined } })
    }

    if (holds.length > 0) await index.write(holds)
  }
}

/** True if something is at the path, and it is neither ignored nor unselected. */
export function isIncluded({ exclusions }: DiskParts, { path, diskStat }: Inspected): boolean {
  return diskStat !== undefined && !exclusions.has(path, diskStat.kind === 'folder')
}
