// Reads set-aside files (see asides.ts) to tell whether they are intact, were damaged by a power cut, or have a "late
// write" from a program that still had them open. It shares late writes. A `place` is a path on the disk.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { conflictName } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import { hasSameBytes, itemOf } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type Aside, nameOf, parentOf } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { contentOf } from '../scan/read-contents.ts'

export class AsideContents {
  /** The names of the set-aside files that a power cut may have damaged. */
  possiblyDamaged = new Set<string>()
  readonly #deps: DiskParts

  constructor(deps: DiskParts) {
    this.#deps = deps
  }

  /** True if the file was written after it was set aside. Compares hashes, since a write need not show in `stat`. */
  async hasLateWrite(aside: Aside, place: string, diskStat: FileStat, options: Abortable): Promise<boolean> {
    const { cid, stat } = aside

    // Ignore a file with hard links, since anything written to it survives under its other names.
    if (diskStat.kind !== 'file' || diskStat.unsent?.includes('hard links')) return false

    // Hashing does not help if no CID was recorded, or for a database, whose shared content includes its write-ahead
    // log. Reading a cloud placeholder would download it. For these files, the stat decides.
    const cannotHash = !cid || stat.journal !== undefined || diskStat.isPlaceholder
    if (cannotHash) return !hasSameBytes(stat, diskStat)
    if (await this.isIntact(aside, place, options)) return false

    // A file that was only damaged by a power cut contains no new data, so it does not count as a late write.
    const mayBeRemnant = this.possiblyDamaged.has(aside.file) && diskStat.sizeBytes <= stat.sizeBytes
    if (!mayBeRemnant) return true

    return !(await isRemnant(this.#deps, place, cid))
  }

  async isIntact({ cid }: Aside, place: string, { signal }: Abortable): Promise<boolean> {
    const part = await this.#deps.files.add(new AddRun(discardingWriter, { profile: defaultProfile, signal }), place)
    return part.cid.equals(cid)
  }

  /** Shares a late write as a conflict copy. It never gets its old name: the files around it have changed since. */
  async shareLateWrite(aside: Aside, place: string, diskStat: FileStat, { signal }: Abortable): Promise<void> {
    const { store, state, files, volumes } = this.#deps
    using lease = store.lease('a late change in a folder')
    await using writer = store.writer(lease)

    const part = await files.add(new AddRun(writer, { profile: defaultProfile, signal }), place)
    await writer.flush({ signal })

    const folder = parentOf(aside.path)
    const name = conflictName(nameOf(aside.path), machineOf(this.#deps), aside.atMs)
    const item = itemOf(undefined, diskStat, contentOf(part), volumes.containing(folder)!)
    await state.edit([{ path: pathIn(folder, name), before: undefined, now: item, copyOfMs: aside.atMs }], { signal })
  }
}

/** True if a file is what a power cut can leave of `content`: each sector is intact or zeros. False if unreadable. */
export function isRemnant({ damage }: DiskParts, place: string, content: CID): Promise<boolean> {
  const allowsIntactSectors = true
  return damage.isRemnant(place, content, allowsIntactSectors).catch(() => false)
}
