// Finds what was renamed while a folder was closed, for the baseline (baseline.ts). The baseline indexes the old paths,
// and the first scan then shares the renames like any others. A missing path that is found nowhere stays out of the
// index, and so returns from the folder.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { isRounded } from '../../../content/files/system/file-id.ts'
import type { SharedLookup } from '../../types.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { pathIn, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { inodeKey, isSameObject } from '../moves/local/renames.ts'
import type { DiskParts } from '../parts.ts'
import { isIncluded } from './displacer.ts'

type Walk = Abortable & { shared: SharedLookup; closed: FileIndex }
type Hash = (path: string, diskStat: FileStat) => Promise<CID | undefined>

export class ClosedRenames {
  readonly #deps: DiskParts
  readonly #walk: Walk
  readonly #hash: Hash
  /** The entries of the closed index whose paths are empty now, and that have not been found elsewhere yet. */
  readonly #missing = new Map<string, IndexEntry>()
  /** The same entries by `keyOf`. */
  readonly #candidates = new Map<string, Set<IndexEntry>>()
  /** The entries to index, by their old paths. */
  readonly origins = new Map<string, IndexEntry>()
  readonly newPaths = new Set<string>()

  constructor(deps: DiskParts, walk: Walk, hash: Hash) {
    this.#deps = deps
    this.#walk = walk
    this.#hash = hash
  }

  async find(): Promise<void> {
    await this.#noteMissing('')
    await this.#search('')

    // A directory is gone too if all that it had was moved out. Otherwise it only leads the scan to the old paths.
    const parents = new Set<string>()
    for (const path of this.origins.keys()) {
      for (let parent = parentOf(path); parent !== ''; parent = parentOf(parent)) parents.add(parent)
    }
    for (const path of [...parents].sort().reverse()) {
      const entry = this.#missing.get(path)
      if (!entry) continue

      const isEmptied = this.#walk.closed.in(path).every((child) => this.origins.get(child.path)?.tag !== undefined)
      this.origins.set(path, isEmptied ? entry : { ...entry, tag: undefined })
    }
  }

  async #noteMissing(directory: string): Promise<void> {
    const { closed, shared, signal } = this.#walk

    for (const entries of chunksOf(closed.in(directory), statsAtOnce)) {
      signal?.throwIfAborted()
      const results = await this.#deps.inspector.at(entries.map(({ path }) => path))

      for (const [at, entry] of entries.entries()) {
        const inspected = results[at]!
        const isDirectory = entry.item.type === 'folder'
        const isShared = entry.tag !== undefined && shared.hasSeen(entry.tag) && !closed.hold(entry.path)
        if (isInaccessible(inspected) || !isShared || entry.isMount) continue
        if (this.#deps.exclusions.has(entry.path, isDirectory)) continue

        if (!inspected.diskStat) {
          const key = keyOf(entry.stat, inspected)
          this.#missing.set(entry.path, entry)
          this.#candidates.set(key, (this.#candidates.get(key) ?? new Set<IndexEntry>()).add(entry))
        }
        if (isDirectory && (inspected.diskStat?.kind ?? 'folder') === 'folder') await this.#noteMissing(entry.path)
      }
    }
  }

  async #search(directory: string): Promise<void> {
    if (this.#missing.size === 0) return

    const { inspector } = this.#deps
    // The scan reports directories that cannot be read.
    const { names } = await inspector.list(directory).catch(() => ({ names: [] as string[] }))

    for (const group of chunksOf(names, statsAtOnce)) {
      for (const inspected of await inspector.at(group.map((name) => pathIn(directory, name)))) {
        this.#walk.signal?.throwIfAborted()
        if (isInaccessible(inspected) || !isIncluded(this.#deps, inspected) || inspected.isMount) continue

        const origin = await this.#originOf(inspected)
        if (origin) {
          this.#candidates.get(keyOf(inspected.diskStat!, inspected))!.delete(origin)
          this.#missing.delete(origin.path)
          this.origins.set(origin.path, origin)
          this.newPaths.add(inspected.path)
        }
        if (inspected.diskStat!.kind === 'folder') await this.#search(inspected.path)
      }
    }
  }

  async #originOf(inspected: Inspected): Promise<IndexEntry | undefined> {
    const { path } = inspected
    const diskStat = inspected.diskStat!
    const candidates = [...(this.#candidates.get(keyOf(diskStat, inspected)) ?? [])]
    if (candidates.length === 0) return undefined

    // A hard link or a copy that was there before proves nothing.
    const closedEntry = this.#walk.closed.get(path)
    if (this.#walk.closed.hold(path) || (closedEntry && isSameObject(closedEntry.stat, diskStat))) return undefined

    // An earlier ctime means that the disk went back to before a rename.
    if (hasIdentity(diskStat, inspected))
      return candidates.find(({ stat }) => isSameObject(stat, diskStat) && diskStat.changedMs >= stat.changedMs)

    // Only the content is left. Under a name that the folder knows, it may come from an old backup.
    if (diskStat.kind !== 'file' || diskStat.sizeBytes === 0) return undefined
    const versions = await this.#deps.twins.versionsIn(this.#walk.shared, parentOf(path), [nameOf(path)])
    if (versions.get(nameOf(path))?.length) return undefined

    const cid = await this.#hash(path, diskStat)
    const equals = candidates.filter(({ item }) => item.type === 'file' && item.cid.equals(cid))
    return equals.find((entry) => nameOf(entry.path) === nameOf(path)) ?? equals[0]
  }
}

function hasIdentity({ inode }: FileStat, { volume }: Inspected): boolean {
  return volume.stableInodes && !isRounded(inode)
}

/** Times are rounded, as a FAT remount does. */
function keyOf(stat: FileStat, inspected: Inspected): string {
  return hasIdentity(stat, inspected) ? inodeKey(stat) : `${stat.sizeBytes} ${Math.floor(stat.mtimeMs / 2_000)}`
}
