// Tells crash damage from edits. Some disks acknowledge a sync that they have not done, and after a power cut a received file is then
// missing, short or zeroed. Such a file is written again; no other machine hears of it.

import type { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { tagOf } from '../../map/tags.ts'
import type { FolderState, Item, Wanted } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import { type Change, folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Looked } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import { toBeRead } from './bit-rot.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'
import { groupsOf } from '../scan/walk.ts'

const zeroSector = Buffer.alloc(512)

interface DamageDeps {
  files: UserFiles
  memory: Memory
  root: Root
  state: Pick<FolderState, 'reader'>
  store: Pick<BlockStore, 'has'>
  clock: Clock
}

export class Damage {
  readonly #deps: DamageDeps
  /** Files received after this time may not have reached the disk. */
  #doubtSinceMs = Number.POSITIVE_INFINITY
  /** The process or the disk went away without closing the folder. */
  #hasCrashed = false
  /** When each directory, or one below it, was last written to. */
  readonly #recent = new Map<string, number>()
  /** When a directory that is not among them was. */
  #unlistedAtMs = Number.NEGATIVE_INFINITY
  /** The mount of the root at the start, or when the disk came back. */
  #mount: string | undefined

  constructor(deps: DamageDeps) {
    this.#deps = deps
    const { lastWrite } = deps.memory
    if (lastWrite && !lastWrite.directories) this.#unlistedAtMs = lastWrite.atMs
    for (const directory of lastWrite?.directories ?? []) this.#recent.set(directory, lastWrite!.atMs)
  }

  /** True until the files received before a crash have been checked. */
  get hasCrashed(): boolean {
    return this.#hasCrashed
  }

  /** What to record with the files that have just been written to these directories. */
  written(directories: Iterable<string>): Change {
    const atMs = this.#deps.clock.nowMs()
    const isRecent = (timeMs: number): boolean => atMs - timeMs <= times.folderWrittenBackMs
    for (const [directory, timeMs] of this.#recent) if (!isRecent(timeMs)) this.#recent.delete(directory)
    for (let directory of directories)
      for (; this.#recent.get(directory) !== atMs; directory = folderOf(directory)) this.#recent.set(directory, atMs)
    if (this.#recent.size > diskLimits.recentDirectoriesMax) {
      this.#recent.clear()
      this.#unlistedAtMs = atMs
    }
    const listed = isRecent(this.#unlistedAtMs) ? undefined : [...this.#recent.keys()]
    return { lastWrite: { atMs, isClosed: false, directories: listed, mount: undefined } }
  }

  /**
   * After a start, or after the disk was away, and before anything is written to it: the times of its directories are the evidence.
   * The files received last are read again, unless their disk has stayed mounted since a clean stop.
   */
  async suspect({ device }: Seen): Promise<void> {
    const { memory, files, root } = this.#deps
    const { lastWrite } = memory
    const before = this.#mount
    this.#mount = await files.mountInstanceOf?.(device)
    if (!lastWrite || (Number.isFinite(this.#doubtSinceMs) && this.#mount === before)) return
    const intactDevice = this.#mount !== undefined && this.#mount === lastWrite.mount ? device : undefined
    this.#doubtSinceMs = Math.min(this.#doubtSinceMs, lastWrite.atMs - times.folderWrittenBackMs)
    this.#hasCrashed = !lastWrite.isClosed
    const rows = lastWrite.directories?.values().flatMap((directory) => memory.in(directory)) ?? memory.all()
    const breaks = new Breaks(this.#deps.clock)
    for (const some of groupsOf(rows, limits.folderEditsAtOnce)) {
      await breaks.due()
      const group = some.filter((known) => this.#isInDoubt(known))
      const seen = await files.lookAll(group.map(({ path }) => root.at(path)))
      const changes: Change[] = []
      for (const [at, known] of group.entries()) {
        const { path, item, tag } = known
        if (!seen[at] && (await this.#isLost(path, known.receivedAtMs!)))
          changes.push(
            { forget: path },
            ...(tag === undefined || memory.wanted(path) ? [] : [{ wanted: { path, item, tag } }]),
          )
        else if (item.type === 'file' && known.seen.device !== intactDevice)
          changes.push({ known: { ...known, seen: toBeRead(known.seen, seen[at]) } })
      }
      if (changes.length > 0) await memory.write(changes)
    }
  }

  /** After a full scan. A power cut can follow a clean stop, so only time ends the doubt about the last writes. */
  async settle(): Promise<void> {
    const { memory, clock } = this.#deps
    this.#doubtSinceMs = Number.POSITIVE_INFINITY
    this.#hasCrashed = false
    const { lastWrite } = memory
    if (lastWrite && clock.nowMs() - lastWrite.atMs > times.folderWrittenBackMs)
      await memory.write([{ lastWrite: undefined }])
  }

  /** The folder is being closed in good order. */
  async close(): Promise<void> {
    const { memory } = this.#deps
    const { lastWrite } = memory
    if (lastWrite) await memory.write([{ lastWrite: { ...lastWrite, isClosed: true, mount: this.#mount } }])
  }

  /** The changes that get a damaged file written again; undefined if `found` is somebody's doing. */
  async repairOf(looked: Looked, found: Item | undefined, wanted: Wanted | undefined): Promise<Change[] | undefined> {
    const { path, known, now } = looked
    if (!found || !now) return undefined
    const isDamage = known?.receivedAtMs !== undefined && (await this.#isDamage(looked, known, found))
    if (
      !isDamage &&
      !(wanted?.item && !isSameContent(wanted.item, found) && (await this.#isUnrecorded(looked, wanted)))
    )
      return undefined
    // A tag without writes: should the user edit the remnant, that replaces nothing.
    const tag = tagOf({ entries: [], row: nameOf(path) })
    const there = { known: { path, tag, item: found, seen: now, isMount: false } }
    return wanted || !known ? [there] : [there, { wanted: { path, item: known.item, tag: known.tag } }]
  }

  /** True if a file has the time of a received one, and only its beginning or nothing but zeros. */
  async isRemnantOf({ path, item, seen, receivedAtMs }: Known, now: Seen): Promise<boolean> {
    if (receivedAtMs === undefined || item.type !== 'file' || now.mtimeMs !== seen.mtimeMs) return false
    const place = this.#deps.root.at(path)
    if (now.sizeBytes < item.sizeBytes) return await this.isRemnant(place, item.cid, true).catch(() => false)
    return now.sizeBytes === item.sizeBytes && (await this.#zeroSectors(place).catch(() => undefined))?.all === true
  }

  async #isDamage({ path, now, volume }: Looked, known: Known, found: Item | undefined): Promise<boolean> {
    const { item, seen, receivedAtMs = 0 } = known
    const isInDoubt = this.#isInDoubt(known)
    // Whoever changes a file gives it a later time. A coarse clock shows that only after a tick.
    const isOlder = (timeMs: number): boolean => timeMs + volume.timeStepMs - 1 <= receivedAtMs
    if (!now || item.type !== 'file' || found?.type !== 'file' || found.cid.equals(item.cid)) return false
    // A file system check may stamp a file that it truncates.
    if (isInDoubt && found.sizeBytes === 0 && this.#hasCrashed) return true
    const keptTime = now.mtimeMs === seen.mtimeMs && (isInDoubt || isOlder(now.mtimeMs))
    if (found.sizeBytes > item.sizeBytes || !(keptTime || (isInDoubt && now.mtimeMs <= receivedAtMs))) return false
    // Without a crash, a few zeroed sectors are more likely a write through a memory map.
    return (
      found.sizeBytes === 0 || (await this.#isRemnantAt(path, now, item, isInDoubt || found.sizeBytes < item.sizeBytes))
    )
  }

  /** The crash came after the file had taken its place and before that was recorded. It has the time that was meant for it. */
  async #isUnrecorded({ path, now, volume }: Looked, { item }: Wanted): Promise<boolean> {
    if (item?.type !== 'file' || now?.kind !== 'file' || now.sizeBytes > item.sizeBytes) return false
    const mayHaveCome = this.#deps.memory.leanBytes !== undefined || this.#deps.store.has(item.cid)
    if (Math.abs(now.mtimeMs - item.mtimeMs) >= volume.timeStepMs || !mayHaveCome) return false
    return now.sizeBytes === 0 || (await this.#isRemnantAt(path, now, item, true))
  }

  #isInDoubt({ receivedAtMs }: Known): boolean {
    return receivedAtMs !== undefined && receivedAtMs >= this.#doubtSinceMs
  }

  /** True if nobody can have deleted a missing entry: the nearest directory above it has not changed since it arrived. */
  async #isLost(path: string, receivedAtMs: number): Promise<boolean> {
    const { files, root, memory } = this.#deps
    const folder = folderOf(path)
    if (memory.get(folder)?.isMount && !(await files.mountPoints()).has(root.at(folder))) return false
    const seen = await files.look(root.at(folder)).catch(() => undefined)
    if (seen?.kind !== 'folder') return folder !== '' && (await this.#isLost(folder, receivedAtMs))
    // FAT has coarse times, none for its top directory, and drivers that leave those of directories alone.
    return seen.mtimeMs <= receivedAtMs && !(seen.isMarkWeak && seen.mtimeMs % 10 === 0)
  }

  /**
   * For a file that differs from what was written. A lean disk has to fetch that, so it first rules out what it can. If nobody has
   * it, the file counts as edited: that loses nothing, and does not hold up other changes.
   */
  async #isRemnantAt(
    path: string,
    now: Seen,
    written: { cid: CID; sizeBytes: number },
    allowsIntact: boolean,
  ): Promise<boolean> {
    const { memory, root } = this.#deps
    const place = root.at(path)
    if (memory.leanBytes === undefined) return await this.isRemnant(place, written.cid, allowsIntact)
    const { some, all } = await this.#zeroSectors(place)
    if (all || !allowsIntact || (!some && now.sizeBytes === written.sizeBytes)) return all
    return await this.isRemnant(place, written.cid, true).catch(() => false)
  }

  async #zeroSectors(place: string): Promise<{ some: boolean; all: boolean }> {
    await using file = await this.#deps.files.open(place)
    const found = { some: false, all: true }
    for (let offset = 0; found.all || !found.some; ) {
      const bytes = await file.read(offset, 2_048 * zeroSector.byteLength)
      if (bytes.byteLength === 0) break
      for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength)
        if (bytes.subarray(at, at + zeroSector.byteLength).every((byte) => byte === 0)) found.some = true
        else found.all = false
      offset += bytes.byteLength
    }
    return found
  }

  /** True if each sector of the file is zeros or, with `allowsIntact`, what was written there. */
  async isRemnant(place: string, written: CID, allowsIntact: boolean): Promise<boolean> {
    const { files, state } = this.#deps
    await using file = await files.open(place)
    let offset = 0
    for await (const piece of readFile(state.reader, written)) {
      const bytes = await file.read(offset, piece.byteLength)
      for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength) {
        const sector = bytes.subarray(at, at + zeroSector.byteLength)
        const equals = (other: Uint8Array): boolean =>
          Buffer.compare(sector, other.subarray(0, sector.byteLength)) === 0
        if (!equals(zeroSector) && !(allowsIntact && equals(piece.subarray(at)))) return false
      }
      if (bytes.byteLength < piece.byteLength) break
      offset += piece.byteLength
    }
    return true
  }
}
