// The comparison of a baseline (see baseline.ts): walks the directory, and decides how each existing path is indexed.
//
// - The *index* has the last known state of each path. The *closed index* was saved when the folder was last closed.
// - A *held* file is neither shared nor overwritten until the user decides.
// - A *leftover* is a directory that is still on disk although the folder no longer has it there.
// - A *relocation* is a move of the folder to another directory. Either potluck moved the files (the ways `copy` and
//   `rename`), or the user did and potluck was only told where they are (`find`).

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-run.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { symlinkBlock } from '../../../content/files/unixfs/unixfs.ts'
import { machineOf } from '../../map/entries.ts'
import { parseTag } from '../../map/tags.ts'
import type { DiskOptions, PathVersion, SharedLookup } from '../../types.ts'
import { isUntouched } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { pathIn, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { Relocation } from '../index/closed-index.ts'
import { type FileIndex, type IndexChange, type IndexEntry, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isUnversioned } from '../moves/remote/leftovers.ts'
import type { DiskParts } from '../parts.ts'
import { toBeRead } from './bit-rot.ts'
import { ClosedRenames } from './closed-renames.ts'
import { type Displacer, isIncluded } from './displacer.ts'
import { fateOf, needsHash } from './existing-files.ts'

export interface Walk extends Abortable {
  /** Looks up the versions that the shared folder has of a path. */
  shared: SharedLookup
  closed: FileIndex
  /** The index from before the folder was closed describes this very directory. */
  isSameRoot: boolean
  /** The move that brought the folder to this directory, if any. */
  relocation: Relocation | undefined
  /** The paths to which something was renamed while the folder was closed. They are left to the scan. */
  renamedTo?: ReadonlySet<string>
}

/** What is known about an existing path before its content is read. */
interface Evidence {
  /** The versions of the path that the shared folder still has. */
  retainedVersions: PathVersion[]
  /** The path's entry in the closed index, if the shared state has seen its write. */
  usableEntry: IndexEntry | undefined
  /** The closed index describes this directory, and lacks the path. */
  hasAppeared: boolean
  /** True for a directory that contains something that will be shared. False for any file. */
  hasSharedContents: boolean
}

export class BaselineWalk {
  readonly #deps: DiskParts
  readonly #options: DiskOptions
  readonly #displacer: Displacer

  constructor(deps: DiskParts, options: DiskOptions, displacer: Displacer) {
    this.#deps = deps
    this.#options = options
    this.#displacer = displacer
  }

  /** Indexes the old paths of what was renamed while the folder was closed, and returns the new paths. */
  async indexRenamed(walk: Walk): Promise<ReadonlySet<string>> {
    // A receive-only folder shares no renames.
    if (!walk.isSameRoot || this.#options.mode === 'receive') return new Set()

    const hash = (path: string, diskStat: FileStat) => this.#hash(path, diskStat, walk).catch(leaveUnhashed(walk))
    const renames = new ClosedRenames(this.#deps, walk, hash)
    await renames.find()

    for (const entries of chunksOf(renames.origins.values(), statsAtOnce))
      await this.#deps.index.write(entries.map((entry) => this.#indexForRereading(entry)))
    return renames.newPaths
  }

  /** Compares a directory recursively. Returns true if it contains something that will be shared. */
  async compare(directory: string, walk: Walk): Promise<boolean> {
    const { files, root, inspector, exclusions, index, held, twins } = this.#deps
    // The scan reports directories that cannot be read.
    const { names } = await inspector.list(directory).catch(() => ({ names: [] as string[] }))

    for (const group of chunksOf(names, statsAtOnce)) {
      const versions = await twins.versionsIn(walk.shared, directory, group)
      // Only paths that the folder or the closed index knows are compared. The scan handles the rest as new files.
      const isFamiliar = (path: string): boolean =>
        Boolean(versions.get(nameOf(path))?.length || walk.closed.get(path) || walk.closed.hold(path))
      const familiar = group.map((name) => pathIn(directory, name)).filter(isFamiliar)

      const changes: IndexChange[] = []
      for (const inspected of await inspector.at(familiar)) {
        walk.signal?.throwIfAborted()
        if (isInaccessible(inspected) || !isIncluded(this.#deps, inspected)) continue

        const { path, entry, diskStat } = inspected
        let hasSharedContents = false
        if (diskStat!.kind === 'folder') hasSharedContents = await this.compare(path, walk)

        // A path that is already indexed or held needs no decision.
        if (entry || held.has(path)) continue
        // A file that has replaced another needs the entry of that one.
        if (walk.renamedTo?.has(path) && !walk.closed.get(path)) continue

        const retainedVersions = versions.get(nameOf(path))!
        changes.push(...(await this.#changesFor(inspected, { retainedVersions, hasSharedContents }, walk)))
      }

      if (changes.length > 0) await index.write(changes)
    }

    if (this.#displacer.unsynced.delete(directory))
      await files.sync(root.at(directory)).catch(logged(this.#deps.log, 'flush a directory to its disk'))

    const staysLocal = (path: string): boolean => {
      const isFolder = false
      return held.has(path) || exclusions.has(path, isFolder) || isUnversioned(index.get(path))
    }
    return names.some((name) => !staysLocal(pathIn(directory, name)))
  }

  /** The index changes for one existing path. The closed index decides if it can, and the path's versions otherwise. */
  async #changesFor(
    inspected: Inspected,
    { retainedVersions, hasSharedContents }: Pick<Evidence, 'retainedVersions' | 'hasSharedContents'>,
    walk: Walk,
  ): Promise<IndexChange[]> {
    const { path, isMount, isJournal } = inspected
    const diskStat = inspected.diskStat!
    const closedEntry = walk.closed.get(path)
    const usableEntry = isUsable(closedEntry, diskStat, walk) ? closedEntry : undefined

    // A file that was held stays held.
    const hasSameFiles = walk.isSameRoot || walk.relocation !== undefined
    const hold = hasSameFiles ? walk.closed.hold(path) : undefined
    if (hold) return usableEntry ? [{ hold }, { entry: usableEntry }] : [{ hold }]

    // A leftover stays a leftover, unless the folder has something at its path again.
    if (wasLeftover(closedEntry, diskStat, walk) && !retainedVersions.some(({ isCurrent }) => isCurrent))
      return [{ entry: { ...closedEntry!, stat: diskStat, isMount } }]

    // In the same directory as before, the old entry still applies, unless the path is or was a mount point.
    if (usableEntry && walk.isSameRoot && !usableEntry.isMount && !isMount) {
      const wasMovedUntouched = walk.relocation && isUntouched(usableEntry.stat, diskStat)
      return wasMovedUntouched ? [{ entry: usableEntry }] : [this.#indexForRereading(usableEntry, diskStat)]
    }

    // Keep the old entry of a crash-damaged file even if the root seems to be another directory. On some disks, a power
    // cut changes the fingerprints of directories.
    if (usableEntry && (await this.#deps.damage.isRemnantOf(usableEntry, diskStat)))
      return [this.#indexForRereading(usableEntry)]

    // Database journals and special files are not compared.
    if (isJournal || diskStat.kind === 'other') return []

    const hasAppeared = walk.isSameRoot && !closedEntry
    const evidence = { retainedVersions, usableEntry, hasAppeared, hasSharedContents }
    return await this.#compareWithVersions(inspected, evidence, walk)
  }

  /** The index changes for an existing path, judging by which of its known versions it equals. */
  async #compareWithVersions(inspected: Inspected, evidence: Evidence, walk: Walk): Promise<IndexChange[]> {
    const { retainedVersions, usableEntry, hasAppeared, hasSharedContents } = evidence
    const { path, isMount } = inspected
    const diskStat = inspected.diskStat!

    const versions = usableEntry
      ? [...retainedVersions, { item: usableEntry.item, tag: usableEntry.tag!, isCurrent: false }]
      : retainedVersions
    const existing = { diskStat, versions, hasAppeared }
    const cid = needsHash(existing) ? await this.#hash(path, diskStat, walk).catch(leaveUnhashed(walk)) : undefined
    const found = { ...inspected, ...existing, cid }

    const fate = fateOf(existing, cid)
    if (fate.is === 'new') return []
    if (fate.is === 'different') return await this.#displacer.displace(found, 'different')

    const { item, tag } = fate.version
    const indexAsVersion = this.#indexForRereading({ path, tag, item, stat: diskStat, isMount })

    // A file that equals the current version is left to the scan. The exception is a conflict copy that the map stores
    // under its original's name: the scan would not find that version, so index it here.
    if (fate.is === 'current') {
      const isStoredUnderOwnName = parseTag(tag).row === nameOf(path)
      return isStoredUnderOwnName ? [] : [indexAsVersion]
    }

    // Hold what the folder has deleted, so that it does not return. A directory with something to share has to return.
    if (fate.is === 'deleted') {
      if (hasSharedContents || this.#wasMovedHere(fate.version, walk)) return []
      return this.#displacer.hold(found, 'deleted')
    }

    // The file equals an outdated version.
    // If the folder was moved here and the file is unchanged since its last sync, index it as that old version. The
    // puller may then replace it, since the history still has its content.
    const isLastSynchronized = usableEntry && usableEntry.item.type !== 'folder' && usableEntry.item.cid.equals(cid)
    const isInHistory = retainedVersions.includes(fate.version)
    if (walk.relocation && isLastSynchronized && isInHistory) return [indexAsVersion]
    return await this.#displacer.displace(found, 'outdated')
  }

  /** True if this machine recently shared the file's deletion only because the user moved the running folder here. */
  #wasMovedHere({ ended }: PathVersion, { relocation }: Walk): boolean {
    const wasMovedByUser = relocation?.way === 'find'
    if (!wasMovedByUser) return false

    const isRecent = ended !== undefined && this.#deps.clock.nowMs() - ended.atMs < diskLimits.movedOutMs
    return isRecent && ended.machine === machineOf({ writer: this.#options.writer })
  }

  /**
   * Indexes an entry so that the next scan reads the file, because its blocks may be in no store. Directories are
   * indexed unchanged, and so is everything in a receive-only folder, whose scans store no blocks.
   *
   * If `diskStat` is given and equals the entry's stat, the scan treats changed content as damage rather than as an edit.
   */
  #indexForRereading(entry: IndexEntry, diskStat?: FileStat): IndexChange {
    if (this.#options.mode === 'receive' || entry.stat.kind === 'folder') return { entry }
    return { entry: { ...entry, stat: toBeRead(entry.stat, diskStat) } }
  }

  async #hash(path: string, { kind }: FileStat, { signal }: Abortable): Promise<CID> {
    const { files, root } = this.#deps
    if (kind === 'link') return symlinkBlock(defaultProfile, await files.readLink(root.at(path))).cid

    const run = new AddRun(discardingWriter, { profile: defaultProfile, signal })
    const { cid } = await files.add(run, root.at(path))
    return cid
  }
}

/**
 * An entry of the closed index is used only if the shared state has seen its write. Otherwise the file's absence from
 * that state would be mistaken for a deletion.
 */
function isUsable(closedEntry: IndexEntry | undefined, diskStat: FileStat, { shared }: Walk): boolean {
  if (closedEntry?.tag === undefined) return false
  return closedEntry.stat.kind === diskStat.kind && shared.hasSeen(closedEntry.tag)
}

/** True if the directory on disk is one that the closed index has as a leftover (moves/remote/leftovers.ts). */
function wasLeftover(closedEntry: IndexEntry | undefined, diskStat: FileStat, { relocation }: Walk): boolean {
  if (diskStat.kind !== 'folder') return false

  // Moving the folder may have changed the directory's fingerprint, so it is not compared with the disk then.
  return relocation ? isUnversioned(closedEntry) : isUnversioned(closedEntry, diskStat)
}

/** An error handler that compares an unreadable file without its hash, unless the baseline was aborted. */
function leaveUnhashed({ signal }: Abortable): () => undefined {
  return () => {
    signal?.throwIfAborted()
    return undefined
  }
}
