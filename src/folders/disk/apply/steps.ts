// Carries out the step that brings one path to what is wanted there. The caller has its turn, and makes the result durable.
import type { CID } from 'multiformats/cid'
import { FilesError } from '../../../content/files/errors.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { nameBeside, timeInName } from '../../map/conflict-names.ts'
import type { Item, Loss, Wanted } from '../../types.ts'
import { noJournals, withJournal } from '../sqlite/databases.ts'
import { hasSameBytes, isRacy, ownersMode, stepTo, unappliedOf } from '../decide.ts'
import { type Aside, type Change, folderOf, type Known, nameOf } from '../index/file-index.ts'
import { isDeep, type Looked, pathIn } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { hasDatabaseSize } from '../sqlite/journals.ts'
import { unverified } from '../holds/bit-rot.ts'
import type { Seen } from '../fs/user-files.ts'

export interface Temporary {
  path: string
  /** False: its bytes are not on the disk for certain yet. */
  isSynced: boolean
  /** Its name among the set-aside files, if it is one that a rename takes from there. */
  aside?: string
}

/** A path when its turn has come. */
export interface Placement extends Looked {
  wanted: Wanted
  /** Where the file has been written, if it is one. */
  temporary: Temporary | undefined
  aside: Aside | undefined
  /** The temporary file has taken its place. */
  isMoved: boolean
  /** Where the file that was there has been moved. */
  asidePlace?: string
}

export class Steps {
  readonly #deps: Shared

  constructor(deps: Shared) {
    this.#deps = deps
  }

  async carryOut(one: Placement): Promise<Change[]> {
    const { files, root } = this.#deps
    const { wanted, known, now, aside } = one
    const { path, item, tag } = wanted
    const done = { done: path, was: wanted }
    const place = root.at(path)
    if (one.isJournal) return [passedOver(one), done]
    let lost: readonly Loss[] = []
    switch (stepTo(wanted, known, now)) {
      case 'none':
        return known && !item ? [{ forget: path }, done] : [done]
      case 'look':
        if (this.#deps.mode !== 'receive') throw changedHere(path)
        // It may only look changed.
        if (known?.tag !== undefined && !this.#deps.localChanges.confirms(one)) throw changedHere(path)
        // What somebody has changed here is his alone from now on.
        if (!item) return [{ forget: path }, done]
        if (now) await this.#putBeside(path, [path, ...one.journals.paths])
        break
      case 'adjust':
        return [{ known: await this.#adjust(item!, tag!, one) }, done]
      case 'remove':
        if (aside) one.asidePlace = await this.#setAside(one, aside)
        else if (!(await files.removeFolder(place))) {
          if (await this.#isEmptySoon(path))
            throw new FilesError('TARGET_EXISTS', `the contents of '${path}' must be removed first`, {
              retryable: true,
            })
          // The folder has let it go, but something is in it that is none of the folder's, or not yet.
          return [{ known: { ...known!, tag: undefined } }, done]
        }
        return [{ forget: path }, done]
      case 'replace':
        if (item!.type === 'file' && !one.temporary) throw changedHere(path)
        if (now!.kind === 'file' && one.temporary) lost = await files.inherit(place, one.temporary.path)
        if (aside && (await this.#exchange(one, aside)))
          return this.placed(one, (await files.look(place)) ?? seenOfGone(one), lost)
        if (aside) one.asidePlace = await this.#setAside(one, aside)
        else if (!(await files.removeFolder(place)))
          throw new FilesError(
            'TARGET_EXISTS',
            `'${path}' cannot be written, because a directory with other files is in its place`,
          )
        break
      case 'put':
        // SQLite would apply the journals of a deleted database to the new one.
        if (one.journals.paths.length > 0) await this.#putBeside(path, one.journals.paths)
    }
    try {
      return this.placed(one, await this.#put(one), lost)
    } catch (error) {
      if (one.asidePlace !== undefined) await files.move(one.asidePlace, place)
      throw error
    }
  }

  /** What to record of something that has just been put at its path. */
  placed({ wanted, temporary, volume }: Placement, now: Seen, lost: readonly Loss[] = []): Change[] {
    const { path, tag } = wanted
    const [item, atMs] = [wanted.item!, this.#deps.clock.nowMs()]
    const losses = [...unappliedOf(item, now, volume), ...lost]
    // Somebody may have been quick enough to change it since: what does not look as it was written is read again.
    const isSame =
      item.type !== 'file' ||
      (now.sizeBytes === item.sizeBytes && Math.abs(now.mtimeMs - item.mtimeMs) < volume.timeStepMs)
    const seen = isSame && !isRacy(now, volume, atMs) ? now : { ...now, changedMs: 0 }
    const known = {
      path,
      tag,
      item,
      seen,
      isMount: false,
      receivedAtMs: atMs,
      losses: losses.length > 0 ? losses : undefined,
    }
    return [{ known }, { done: path, was: wanted }, ...(temporary?.aside ? [{ dropped: temporary.aside }] : [])]
  }

  /** Gives what is at a path, and its journals, another name, under which it is none of the folder's. */
  async #putBeside(path: string, [first, ...rest]: readonly string[]): Promise<void> {
    const { files, root, clock, random } = this.#deps
    for (
      let tail = `changed here, ${timeInName(clock.nowMs())}`;
      ;
      tail = `${tail} ${Buffer.from(random.bytes(2)).toString('hex')}`
    ) {
      const beside = pathIn(folderOf(path), nameBeside(nameOf(path), tail))
      const move = (from: string): Promise<boolean> =>
        files.move(root.at(from), root.at(beside + from.slice(path.length)))
      if (!(await move(first!))) continue
      for (const journal of rest) await move(journal)
      return
    }
  }

  /** True if only that is in a folder which goes by itself: files on their way that are not wanted any more, and what is to go too. */
  async #isEmptySoon(path: string): Promise<boolean> {
    const { files, root, memory } = this.#deps
    const { names } = await files.list(root.at(path)).catch(() => ({ names: [] }))
    const isToGo = (wanted: Wanted | undefined) => wanted !== undefined && wanted.item === undefined
    return names.every((name) => isTemporary(name) || isToGo(memory.wanted(`${path}/${name}`)))
  }

  async #put(one: Placement): Promise<Seen> {
    const { path, item } = one.wanted
    const { files, root, readOnly } = this.#deps
    const place = root.at(path)
    let isFree = true
    if (item!.type === 'file')
      one.isMoved = isFree = one.temporary !== undefined && (await files.move(one.temporary.path, place))
    else if (item!.type === 'folder') {
      // One that somebody has made just now, perhaps for what comes into it, is as good.
      if (!(await files.makeFolder(place))) isFree = (await files.look(place))?.kind === 'folder'
      if (isFree) await readOnly.setMode(path, ownersMode(item!))
    } else await this.#makeLink(item!.cid, path, place)
    const now = await files.look(place)
    if (!isFree) throw changedHere(path)
    return now ? readOnly.shown(path, now) : seenOfGone(one)
  }

  async #makeLink(cid: CID, path: string, place: string): Promise<void> {
    const node = unixfsOf(await this.#deps.store.get(cid))
    if (node.type !== 'symlink') throw new FilesError('DAG_INVALID', `'${path}' should be a symbolic link, but is not`)
    await this.#deps.files.makeLink(node.target, place)
  }

  /**
   * Replaces a file or link without a moment in which its path is vacant: the new one is moved to the place for the old one, and
   * the two are exchanged. False, with nothing changed, where the disk cannot do that.
   */
  async #exchange(one: Placement, aside: Aside): Promise<boolean> {
    const { files, places } = this.#deps
    const { path, wanted, temporary, journals, volume } = one
    const item = wanted.item!
    // SQLite would apply the old journals to the new database, so it has to be absent while they are removed.
    if (item.type === 'folder' || journals.paths.length > 0 || volume.remote || !volume.stableInodes) return false
    const source = temporary?.path ?? places.beside(aside)
    if (item.type === 'link') await this.#makeLink(item.cid, path, source)
    const staged = await places.moveFrom(source, aside).catch(() => undefined)
    const fresh = await files.look(staged ?? source)
    try {
      if (staged === undefined || !(await this.#swapIn(one, aside, staged))) return false
      one.asidePlace = staged
      one.isMoved = temporary !== undefined
      return true
    } finally {
      // If somebody has written to it meanwhile, it stays aside and returns as a conflict copy.
      const now = one.asidePlace === undefined ? await files.look(staged ?? source) : undefined
      if (now && fresh && hasSameBytes(fresh, now)) {
        if (staged !== undefined) await files.rename(staged, source).then(() => places.vacated(staged))
        if (!temporary) await files.remove(source)
      }
    }
  }

  /** Throws FILE_CHANGED, after exchanging them back, if the file that came out is not the one that was looked at. */
  async #swapIn(one: Placement, aside: Aside, staged: string): Promise<boolean> {
    const { files, root } = this.#deps
    const place = root.at(one.path)
    await this.#requireSameJournals(one, aside)
    if (!(await files.exchange(staged, place))) return false
    const old = await files.look(staged)
    if (old && hasSameBytes(aside.seen, old)) return true
    if (!(await files.exchange(staged, place))) await files.move(staged, place)
    throw changedHere(one.path)
  }

  /** A program that opens a database makes journals, perhaps since this batch was looked at. */
  async #requireSameJournals({ path, journals }: Placement, { seen }: Aside): Promise<void> {
    const latest = (hasDatabaseSize(seen) && (await this.#deps.databases.journalsOf([path])).get(path)) || noJournals
    const { journal } = withJournal({ ...seen, journal: undefined }, latest)
    if (latest.paths.length !== journals.paths.length || journal !== seen.journal) throw changedHere(path)
  }

  async #adjust(item: Item, tag: string, { path, known, now, isMount, volume }: Placement): Promise<Known> {
    const { files, root, readOnly } = this.#deps
    const place = root.at(path)
    // Each level of a new chain comes here, usually with the right mode.
    const isRight = item.type === 'folder' && isDeep(path) && readOnly.hasMode(path, now!, ownersMode(item))
    if (item.type === 'folder' && !isRight) await readOnly.setMode(path, ownersMode(item))
    if (item.type === 'file') await files.setAttributes(place, { mode: ownersMode(item), mtimeMs: item.mtimeMs })
    const after = isRight ? now! : ((await files.look(place)) ?? now!)
    // Somebody may have written to the file just before it got its old time: it is read again.
    const seen = item.type === 'file' ? { ...unverified(after), journal: now!.journal } : readOnly.shown(path, after)
    return {
      path,
      tag,
      item,
      seen,
      isMount,
      receivedAtMs: known?.receivedAtMs,
      losses: unappliedOf(item, after, volume),
      mayChangeUnseen: known?.mayChangeUnseen,
    }
  }

  /** Gives the path where it is then. */
  async #setAside(one: Placement, aside: Aside): Promise<string> {
    const { files, places, root } = this.#deps
    const { path, journals } = one
    const place = root.at(path)
    await this.#requireSameJournals(one, aside)
    const to = await places.move(aside)
    const now = await files.look(to)
    if (now && hasSameBytes(aside.seen, now)) {
      // Their commits are in the version that is being replaced.
      for (const each of journals.paths) await files.remove(root.at(each))
      return to
    }
    // Where somebody has put something else there meanwhile, it stays aside, and is told from there.
    await files.move(to, place)
    throw changedHere(aside.path)
  }
}

/**
 * Stands in for the look of something that was deleted or renamed as soon as it had its name. It has been here, so the next look
 * reports its deletion; unrecorded, it would be written again.
 */
export function seenOfGone({ wanted, parent }: Placement): Seen {
  const item = wanted.item!
  const mode = item.type === 'link' ? 0 : ownersMode(item)
  return { kind: item.type, sizeBytes: 0, mode, mtimeMs: 0, mark: '', changedMs: 0, device: parent!.device }
}

/** A journal that release 0.1 has shared is recorded, and the disk is left as it is. */
function passedOver({ wanted: { path, item, tag }, known, parent }: Placement): Change {
  if (!item) return { forget: path }
  const seen = known?.seen ?? { ...parent!, kind: 'other' }
  return { known: { path, tag, item, seen, isMount: false, losses: ['journal'] } }
}

export function changedHere(path: string): FilesError {
  return new FilesError('FILE_CHANGED', `'${path}' has been changed on this machine and has not been scanned since`, {
    retryable: true,
  })
}
