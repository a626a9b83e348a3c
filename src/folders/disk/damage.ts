// Tells crash damage from edits. Some disks acknowledge a sync that they have not done, and after a power cut a received file is then
// missing, short, zeroed or its earlier version. Such a file is written again; no other machine hears of it.
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { readFile } from '../../files/read.ts'
import { tagOf } from '../map/tags.ts'
import type { FolderState, Item } from '../types.ts'
import { type Change, folderOf, type Known, type Memory, nameOf } from './known.ts'
import type { Looked } from './looking.ts'
import type { Root } from './root.ts'
import type { UserFiles } from './user-files.ts'

const zeroSector = Buffer.alloc(512)

interface DamageDeps {
  files: UserFiles
  memory: Memory
  root: Root
  state: Pick<FolderState, 'reader'>
  clock: Clock
}

export class Damage {
  readonly #deps: DamageDeps
  /** Files received after this time may not have reached the disk. */
  #doubtSinceMs = Number.POSITIVE_INFINITY
  /** The process or the disk went away without closing the folder. */
  #hasCrashed = false

  constructor(deps: DamageDeps) {
    this.#deps = deps
  }

  /** Before the first scan after a start, or after the disk was away. After a crash the files received last are read again. */
  async suspect(): Promise<void> {
    const { memory } = this.#deps
    const { lastWrite } = memory
    if (!lastWrite || Number.isFinite(this.#doubtSinceMs)) return
    this.#doubtSinceMs = lastWrite.atMs - times.folderWrittenBackMs
    this.#hasCrashed = !lastWrite.isClosed
    if (!this.#hasCrashed) return
    const changes: Change[] = []
    for (const known of memory.all()) {
      if (known.item.type === 'file' && this.#isInDoubt(known))
        changes.push({ known: { ...known, seen: { ...known.seen, changedMs: 0 } } })
      if (changes.length >= limits.folderEditsAtOnce) await memory.write(changes.splice(0))
    }
    if (changes.length > 0) await memory.write(changes)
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
    if (lastWrite) await memory.write([{ lastWrite: { ...lastWrite, isClosed: true } }])
  }

  /** The changes that get a damaged file written again; undefined if `found` is somebody's doing. */
  async repairOf(looked: Looked, found: Item | undefined): Promise<Change[] | undefined> {
    const { path, known, now } = looked
    if (!known?.received || !(await this.#isDamage(looked, known, found))) return undefined
    // A tag without writes: should the user edit the remnant, that replaces nothing.
    const tag = tagOf({ entries: [], row: nameOf(path) })
    const there = found && now ? { known: { path, tag, item: found, seen: now, isMount: false } } : { forget: path }
    return this.#deps.memory.wanted(path) ? [there] : [there, { wanted: { path, item: known.item, tag: known.tag } }]
  }

  async #isDamage({ path, now, volume }: Looked, known: Known, found: Item | undefined): Promise<boolean> {
    const { item, seen, received } = known
    const isInDoubt = this.#isInDoubt(known)
    // Whoever changes a file or a directory gives it a later time. A coarse clock shows that only after a tick.
    const isOlder = (timeMs: number): boolean => timeMs + volume.timeStepMs - 1 <= received!.atMs
    if (!now) return isInDoubt && isOlder(await this.#directoryTime(path))
    if (item.type !== 'file' || found?.type !== 'file' || found.cid.equals(item.cid)) return false
    if (isInDoubt && received!.replaced?.equals(found.cid) && isOlder(now.changedMs)) return true
    // A file system check may stamp a file that it truncates.
    if (isInDoubt && found.sizeBytes === 0 && this.#hasCrashed) return true
    const keptTime = now.mtimeMs === seen.mtimeMs && (isInDoubt || isOlder(now.mtimeMs))
    if (found.sizeBytes > item.sizeBytes || !(keptTime || (isInDoubt && now.mtimeMs <= received!.atMs))) return false
    // Without a crash, a few zeroed sectors are more likely a write through a memory map.
    return (
      found.sizeBytes === 0 || (await this.#isRemnant(path, item.cid, isInDoubt || found.sizeBytes < item.sizeBytes))
    )
  }

  #isInDoubt({ received }: Known): boolean {
    return received !== undefined && received.atMs >= this.#doubtSinceMs
  }

  /** When the nearest existing directory above a path last gained or lost an entry. */
  async #directoryTime(path: string): Promise<number> {
    const { files, root } = this.#deps
    const folder = folderOf(path)
    const seen = await files.look(root.at(folder)).catch(() => undefined)
    if (seen?.kind !== 'folder' && folder !== '') return await this.#directoryTime(folder)
    // The top directory of FAT has no time.
    return seen?.mtimeMs || Number.POSITIVE_INFINITY
  }

  /** True if each sector of the file is zeros or, with `allowsIntact`, what was written there. */
  async #isRemnant(path: string, written: CID, allowsIntact: boolean): Promise<boolean> {
    const { files, root, state } = this.#deps
    await using file = await files.open(root.at(path))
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
