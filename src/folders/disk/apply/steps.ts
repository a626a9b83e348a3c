// Carries out the step (decide.ts) that applies a remote change to one path. The caller holds the lock that excludes
// scans, and makes the result durable.
//
// `wanted` is the remote change, `entry` is the path's last known state in the index, and `diskStat` is its state now.
// A replaced or deleted file is first "set aside": moved to a hidden place, where it is kept for a while (asides.ts).
// A `path` is relative to the folder, and a `place` is absolute. A `Loss` is an attribute, such as the owner or the
// mode, that could not be given to the new item.

import type { CID } from 'multiformats/cid'
import { useFallback } from '../../../base/failures.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { Item, Loss, Wanted } from '../../types.ts'
import { hasSameBytes, hasSizeAndTimeOf, isRacy, ownersMode, stepTo, unappliedOf } from '../decide.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { isDeep } from '../fs/path-checker.ts'
import type { FileStat } from '../fs/user-files.ts'
import { maybeWritten, unverified } from '../holds/bit-rot.ts'
import type { Aside, IndexChange, IndexEntry } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { noJournals, withJournal } from '../sqlite/databases.ts'
import { hasDatabaseSize } from '../sqlite/journals.ts'
import { isEmptySoon, putBeside, removeDirectory } from './clearing.ts'

export interface Temporary {
  path: string
  /** False if its content is not durable yet. */
  isSynced: boolean
  /** The file's name among the set-aside files (asides.ts), if a rename reuses it from there. */
  aside?: string
}

/** A path that is being updated, as inspected under the lock. */
export interface Placement extends Inspected {
  wanted: Wanted
  /** The downloaded file, if the item is a file. */
  temporary: Temporary | undefined
  /** Set if the file at the path must be set aside: its expected stat, and the name under which it will be kept. */
  aside: Aside | undefined
  /** The temporary file has been renamed to the path. */
  isMoved: boolean
  /** The absolute path to which the previous file was set aside. */
  asidePlace?: string
}

export class Steps {
  readonly #deps: DiskParts

  constructor(deps: DiskParts) {
    this.#deps = deps
  }

  /**
   * Changes the disk, and returns the index changes. Sets `isMoved` and `asidePlace` in `placement` as it moves files.
   */
  async carryOut(placement: Placement): Promise<IndexChange[]> {
    const { wanted, entry, diskStat, journals } = placement
    const { path, item, tag } = wanted
    const place = this.#deps.root.at(path)

    if (placement.isJournal) return [skippedJournal(placement), done(wanted)]

    switch (stepTo(wanted, entry, diskStat)) {
      case 'none':
        return entry && !item ? [{ forget: path }, done(wanted)] : [done(wanted)]

      // The path has a local change that no scan has seen.
      case 'scan':
        return await this.#overruleLocalChange(placement, place)

      case 'adjust':
        return [{ entry: await this.#adjust(item!, tag!, placement) }, done(wanted)]

      case 'remove':
        return [await this.#remove(placement), done(wanted)]

      case 'replace':
        return await this.#replace(placement, place)

      case 'put':
        // Rename the journals of a deleted database out of the way, or SQLite would apply them to the new one.
        if (journals.paths.length > 0) await putBeside(this.#deps, path, journals.paths)
        return await this.#fillVacantPath(placement, place)
    }
  }

  /**
   * Handles a path with a local change that has not been shared. A receive-only folder renames the local file out of
   * the way. Any other folder throws FILE_CHANGED, so that the change is scanned first.
   */
  async #overruleLocalChange(placement: Placement, place: string): Promise<IndexChange[]> {
    const { mode, localChanges } = this.#deps
    const { wanted, entry, diskStat, journals } = placement
    const { path, item } = wanted
    if (mode !== 'receive') throw changedHere(path)

    // Wait for a scan to confirm the local change, since the stat may differ although the content is the same.
    if (entry?.tag !== undefined && !localChanges.confirms(placement)) throw changedHere(path)

    // If a locally changed file was deleted remotely, keep it on disk and only remove its index entry.
    if (!item) return [{ forget: path }, done(wanted)]

    if (diskStat) await putBeside(this.#deps, path, [path, ...journals.paths])
    return await this.#fillVacantPath(placement, place)
  }

  /** Sets a file or link aside, or removes a directory. */
  async #remove(placement: Placement): Promise<IndexChange> {
    const { wanted, entry, aside } = placement
    const { path } = wanted

    if (aside) {
      placement.asidePlace = await this.#setAside(placement, aside)
      return { forget: path }
    }

    if (await removeDirectory(this.#deps, path)) return { forget: path }
    if (await isEmptySoon(this.#deps, path)) throw notEmptyYet(path)

    // The directory was deleted remotely, but still contains ignored or unscanned files.
    return { entry: { ...entry!, tag: undefined } }
  }

  /** Exchanges the old item with the new one if the disk can. Otherwise vacates the path first. */
  async #replace(placement: Placement, place: string): Promise<IndexChange[]> {
    const { files } = this.#deps
    const { wanted, diskStat, aside, temporary } = placement
    const { path, item } = wanted
    if (item!.type === 'file' && !temporary) throw changedHere(path)

    let lost: readonly Loss[] = []
    if (diskStat!.kind === 'file' && temporary) lost = await files.inherit(place, temporary.path)

    if (aside && (await this.#exchange(placement, aside))) {
      const stat = (await files.stat(place)) ?? statOfGone(placement)
      return this.placed(placement, stat, lost)
    }

    if (aside) {
      placement.asidePlace = await this.#setAside(placement, aside)
    } else {
      const isRemoved = await removeDirectory(this.#deps, path)
      if (!isRemoved) throw directoryInTheWay(path)
    }
    return await this.#fillVacantPath(placement, place, lost)
  }

  /** Puts the item at its path. If that fails, brings back the file that was set aside. */
  async #fillVacantPath(placement: Placement, place: string, lost: readonly Loss[] = []): Promise<IndexChange[]> {
    try {
      return this.placed(placement, await this.#put(placement), lost)
    } catch (error) {
      if (placement.asidePlace !== undefined) await this.#deps.files.move(placement.asidePlace, place)
      throw error
    }
  }

  /** The index changes for an item that has just been placed. */
  placed({ wanted, temporary, volume }: Placement, diskStat: FileStat, lost: readonly Loss[] = []): IndexChange[] {
    const { path, tag } = wanted
    const item = wanted.item!
    const atMs = this.#deps.clock.nowMs()
    const losses = [...unappliedOf(item, diskStat, volume), ...lost]

    // A program may already have changed the file. The mark makes the next scan read it to find out.
    const isTrusted = hasSizeAndTimeOf(item, diskStat, volume) && !isRacy(diskStat, volume, atMs)
    const stat = isTrusted ? diskStat : maybeWritten(diskStat)

    const entry = {
      path,
      tag,
      item,
      stat,
      isMount: false,
      receivedAtMs: atMs,
      losses: losses.length > 0 ? losses : undefined,
    }
    const changes: IndexChange[] = [{ entry }, done(wanted)]
    if (temporary?.aside) changes.push({ dropped: temporary.aside })
    return changes
  }

  /** Creates the item at its vacant path, and returns its stat. Throws FILE_CHANGED if something else is there. */
  async #put(placement: Placement): Promise<FileStat> {
    const { path } = placement.wanted
    const item = placement.wanted.item!
    const { files, root, readOnly } = this.#deps
    const place = root.at(path)

    let isPlaced: boolean
    if (item.type === 'file') {
      isPlaced = placement.temporary !== undefined && (await files.move(placement.temporary.path, place))
      placement.isMoved = isPlaced
    } else if (item.type === 'folder') {
      isPlaced = await files.makeFolder(place)
      if (!isPlaced) {
        // An existing directory will do. It may have just been created, for example as the parent of an incoming file,
        // and perhaps with a name in another case.
        const [existing] = await this.#deps.inspector.at([path])
        isPlaced = !isInaccessible(existing!) && existing!.diskStat?.kind === 'folder'
      }
      if (isPlaced) await readOnly.setMode(path, ownersMode(item))
    } else {
      await this.#makeLink(item.cid, path, place)
      isPlaced = true
    }

    const diskStat = await files.stat(place)
    if (!isPlaced) throw changedHere(path)
    return diskStat ? readOnly.shown(path, diskStat) : statOfGone(placement)
  }

  async #makeLink(cid: CID, path: string, place: string): Promise<void> {
    const node = unixfsOf(await this.#deps.store.get(cid))
    if (node.type !== 'symlink')
      throw new FilesError(
        'DAG_INVALID',
        `the folder lists '${path}' as a symbolic link, but its stored content is not one`,
      )
    await this.#deps.files.makeLink(node.target, place)
  }

  /**
   * Replaces a file or link without a moment in which its path is vacant: the new one is moved to where the old one
   * will be set aside, and the two are exchanged. False, with nothing changed, where the disk cannot do that.
   */
  async #exchange(placement: Placement, aside: Aside): Promise<boolean> {
    const { files, places } = this.#deps
    const { path, wanted, temporary, journals, volume } = placement
    const item = wanted.item!

    // Never exchange a database that has journals. SQLite would apply them to the new database, so the path must stay
    // vacant until they are removed.
    if (item.type === 'folder' || journals.paths.length > 0) return false
    if (volume.remote || !volume.stableInodes) return false

    // Stage the new item: move it to the set-aside location. `stagedPlace` is undefined if that has failed.
    const originalPlace = temporary?.path ?? places.beside(aside)
    if (item.type === 'link') await this.#makeLink(item.cid, path, originalPlace)
    const stagedPlace = await places.moveFrom(originalPlace, aside).catch(useFallback)
    const newItemPlace = stagedPlace ?? originalPlace
    const statBefore = await files.stat(newItemPlace)

    try {
      if (stagedPlace === undefined) return false
      if (!(await this.#swapIn(placement, aside, stagedPlace))) return false

      placement.asidePlace = stagedPlace
      placement.isMoved = temporary !== undefined
      return true
    } finally {
      const isExchanged = placement.asidePlace !== undefined
      if (!isExchanged) {
        // Undo the staging: move the new item back, and delete it if it is the link that was made above. If a program
        // has written to it meanwhile, leave it there, and it becomes a conflict copy.
        const statAfter = await files.stat(newItemPlace)
        const isUnchanged = statBefore && statAfter && hasSameBytes(statBefore, statAfter)
        if (isUnchanged && stagedPlace !== undefined)
          await files.rename(stagedPlace, originalPlace).then(() => places.vacated(stagedPlace))
        if (isUnchanged && !temporary) await files.remove(originalPlace)
      }
    }
  }

  /**
   * Exchanges the staged file with the one at the path; false if the disk cannot. If the displaced file has changed
   * since its inspection, exchanges them back and throws FILE_CHANGED.
   */
  async #swapIn(placement: Placement, aside: Aside, staged: string): Promise<boolean> {
    const { files, root } = this.#deps
    const place = root.at(placement.path)
    await this.#requireSameJournals(placement, aside)

    if (!(await files.exchange(staged, place))) return false
    const displaced = await files.stat(staged)
    if (displaced && hasSameBytes(aside.stat, displaced)) return true

    // If the exchange back fails, the path may have become vacant. A move then works, and it never replaces a file.
    const isRestored = await files.exchange(staged, place)
    if (!isRestored) await files.move(staged, place)
    throw changedHere(placement.path)
  }

  /** Throws FILE_CHANGED if a database's journals have changed since its inspection, as when a program opened it. */
  async #requireSameJournals({ path, journals }: Placement, { stat }: Aside): Promise<void> {
    const found = hasDatabaseSize(stat) ? await this.#deps.databases.journalsOf([path]) : undefined
    const latest = found?.get(path) ?? noJournals

    // A stat's `journal` is a fingerprint of the write-ahead log. Clear the old one, in case the log is gone.
    const latestStat = withJournal({ ...stat, journal: undefined }, latest)
    const isSame = latest.paths.length === journals.paths.length && latestStat.journal === stat.journal
    if (!isSame) throw changedHere(path)
  }

  /** Applies a change of only the mode or the modification time, and returns the new index entry. */
  async #adjust(item: Item, tag: string, { path, entry, diskStat, isMount, volume }: Placement): Promise<IndexEntry> {
    const { files, root, readOnly } = this.#deps
    const place = root.at(path)

    // Saves system calls in a new deep tree, whose directories were usually created with the right mode.
    const isModeRight = item.type === 'folder' && isDeep(path) && readOnly.hasMode(path, diskStat!, ownersMode(item))
    let after = diskStat!
    if (!isModeRight) {
      if (item.type === 'folder') await readOnly.setMode(path, ownersMode(item))
      if (item.type === 'file') await files.setAttributes(place, { mode: ownersMode(item), mtimeMs: item.mtimeMs })
      after = (await files.stat(place)) ?? after
    }

    // Setting the time could hide a write made just before, so the next scan reads the file.
    const stat =
      item.type === 'file' ? { ...unverified(after), journal: diskStat!.journal } : readOnly.shown(path, after)

    return {
      path,
      tag,
      item,
      stat,
      isMount,
      receivedAtMs: entry?.receivedAtMs,
      losses: unappliedOf(item, after, volume),
      mayChangeUnseen: entry?.mayChangeUnseen,
    }
  }

  /** Sets the file aside, and returns its new absolute path. */
  async #setAside(placement: Placement, aside: Aside): Promise<string> {
    const { files, places, root } = this.#deps
    const { path, journals } = placement
    const place = root.at(path)
    await this.#requireSameJournals(placement, aside)

    const to = await places.move(aside)
    const diskStat = await files.stat(to)
    if (diskStat && hasSameBytes(aside.stat, diskStat)) {
      // Delete the database's journals. Their commits are in the version that is being replaced.
      for (const each of journals.paths) await files.remove(root.at(each))
      return to
    }

    // The file has changed since its inspection, so move it back. If its path is occupied again, it stays aside and
    // later becomes a conflict copy.
    await files.move(to, place)
    throw changedHere(aside.path)
  }
}

/** The index change that takes an applied change off the queue. */
function done(wanted: Wanted): IndexChange {
  return { done: wanted.path, was: wanted }
}

/**
 * A substitute stat for an item that was deleted or renamed right after it was placed. With an index entry, the next
 * scan reports the deletion; without one, the item would be written again.
 */
export function statOfGone({ wanted, parent }: Placement): FileStat {
  const item = wanted.item!
  const mode = item.type === 'link' ? 0 : ownersMode(item)
  return { kind: item.type, sizeBytes: 0, mode, mtimeMs: 0, fingerprint: '', changedMs: 0, device: parent!.device }
}

/** Indexes a shared SQLite journal, such as potluck 0.1 produced, without changing the disk. */
function skippedJournal({ wanted: { path, item, tag }, entry, parent }: Placement): IndexChange {
  if (!item) return { forget: path }

  const stat = entry?.stat ?? { ...parent!, kind: 'other' }
  return { entry: { path, tag, item, stat, isMount: false, losses: ['journal'] } }
}

function notEmptyYet(path: string): FilesError {
  return new FilesError('TARGET_EXISTS', `cannot remove '${path}' yet: its contents are still being removed`, {
    retryable: true,
  })
}

function directoryInTheWay(path: string): FilesError {
  return new FilesError(
    'TARGET_EXISTS',
    `'${path}' cannot be written, because a directory with other files is in its place`,
  )
}

export function changedHere(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' has been changed on this machine and has not been scanned since`, {
    retryable: true,
  })
}
