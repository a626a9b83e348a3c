// Tracks the stubs that iCloud leaves in place of evicted files, and reports those whose content the folder lacks. It
// also withholds the deletion of a file whose stub has moved: the file cannot be read at its new path, so sharing only
// the deletion would remove all its copies. fs/inspector.ts protects files whose stubs have not moved.

import type { Clock } from '../../../base/clock.ts'
import type { Turns } from '../../../base/turns.ts'
import { evictedBy, evictedSize, stubBytesMax } from '../../../content/files/system/placeholders.ts'
import type { Warning } from '../../types.ts'
import { isSameItem } from '../decide.ts'
import type { Inspected } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type Reports, ScanFindings } from '../reports.ts'
import type { Storage } from '../storage.ts'
import type { Exclusions } from './exclusions.ts'

interface StubsDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  reports: Reports
  exclusions: Exclusions
  storage: Storage
  clock: Clock
  turns: Turns
}

/**
 * A stub matches a missing file by name or size only within this time after it was first seen, since names such as
 * IMG_0001.jpg repeat.
 */
const recentMs = 600_000

interface Stub extends Pick<FileStat, 'inode' | 'changedMs'> {
  /** When it was first seen. */
  atMs: number
  /**
   * The size of the evicted file, or its name if the size is unknown. Undefined if an earlier run has seen the stub.
   */
  clue: number | string | undefined
}

export class Stubs {
  /** The stubs of files that are not in the index, by the paths of those files. */
  readonly unindexed = new ScanFindings<Stub>()
  /** The inodes of the stubs of indexed files, by the files' paths. An entry is kept when its stub vanishes. */
  readonly #indexed = new Map<string, FileStat['inode']>()
  /** Paths whose deletions are withheld. */
  readonly #moved = new Set<string>()
  /** Paths whose entries in `#indexed` have changed since the last `save`. */
  readonly #unsaved = new Set<string>()
  /** The latest ctime of any stub that has been in `unindexed`: as of startup, as last saved, and now. */
  readonly #latestMs: { atStart: number; saved: number; now: number }
  readonly #deps: StubsDeps

  constructor(deps: StubsDeps) {
    this.#deps = deps
    const { latestStubMs } = deps.index
    this.#latestMs = { atStart: latestStubMs, saved: latestStubMs, now: latestStubMs }
    for (const [path, inode] of deps.index.stubs())
      if (deps.index.get(path)) this.#indexed.set(path, inode)
      else this.#unsaved.add(path)
    deps.index.onWrite((change) => {
      const path = 'entry' in change ? change.entry.path : 'forget' in change ? change.forget : ''
      if (this.#indexed.delete(path)) this.#unsaved.add(path)
      this.#moved.delete(path)
    })
  }

  /** Warnings about the evicted files of a lean folder, where the file was this machine's only copy. */
  get warnings(): Warning[] {
    const paths = this.#indexed.keys().take(this.#deps.storage.mayLackCopies ? diskLimits.problemsShown : 0)
    return Array.from(paths, (path) => ({ path, losses: ['evicted'] }))
  }

  get isUnsaved(): boolean {
    return this.#unsaved.size > 0 || this.#latestMs.now > this.#latestMs.saved
  }

  /** Stores what the next run needs to recognize moved stubs. */
  async save(): Promise<void> {
    const latestStubMs = this.#latestMs.now
    const rows = Array.from(this.#unsaved, (evicted) => ({ evicted, inode: this.#indexed.get(evicted) }))
    await this.#deps.index.write([...rows, { latestStubMs }])
    for (const { evicted, inode } of rows) if (this.#indexed.get(evicted) === inode) this.#unsaved.delete(evicted)
    this.#latestMs.saved = latestStubMs
  }

  /** Records the current stat of a stub. */
  async note(stub: string, now: FileStat | Error | undefined): Promise<void> {
    const { index, root, reports, exclusions, clock } = this.#deps
    const path = evictedBy(stub)!
    // Skip a stub that came from another machine. Potluck 0.4 shared stubs as files, so they are also on machines that
    // cannot download from iCloud.
    const isReceived =
      !index.get(path) && (index.get(stub)?.receivedAtMs !== undefined || index.wanted(stub) !== undefined)
    const isIrrelevant = isReceived || exclusions.has(path, false)
    if (!now || now instanceof Error || now.kind !== 'file' || isIrrelevant || (await root.has(path))) {
      if (this.unindexed.delete(path)) reports.problems.delete(path)
    } else if (index.get(path)) this.#link(path, now)
    else {
      const first = this.unindexed.get(path) ?? { atMs: clock.monotonicMs(), clue: await this.#clueOf(stub, now) }
      this.unindexed.set(path, { ...first, inode: now.inode, changedMs: now.changedMs })
      this.#latestMs.now = Math.max(this.#latestMs.now, now.changedMs)
      reports.problems.set(path, 'its content is only in iCloud; it is shared once you download it in Finder')
    }
  }

  /** Leaves out the missing paths whose stubs may be elsewhere in the folder now. */
  withoutMoved(changed: Inspected[]): Inspected[] {
    if (this.unindexed.size === 0 || changed.every(({ now }) => now)) return changed
    const recentSinceMs = this.#deps.clock.monotonicMs() - recentMs
    const byInode = new Map(this.unindexed.values().map((stub) => [stub.inode, stub]))
    byInode.delete(undefined)
    // The latest stub of each name or clue wins.
    const byName = new Map(this.unindexed.entries().map(([path, stub]) => [nameOf(path), stub]))
    const byClue = new Map(this.unindexed.values().map((stub) => [stub.clue, stub]))
    const stubFor = ({ path, parent, entry }: Inspected): Stub | undefined => {
      const wasMoved = this.#moved.has(path)
      const isRecent = (stub: Stub | undefined): boolean =>
        stub !== undefined && (wasMoved || stub.atMs > recentSinceMs)
      // Check the ancestors too: a macOS package is a directory that is evicted whole.
      for (let above = path; above !== ''; above = parentOf(above))
        if (byInode.has(this.#indexed.get(above))) return byInode.get(this.#indexed.get(above))
      const names = !parent || wasMoved || this.#indexed.has(path) ? path.split('/') : []
      // Also match by size or name: if the file was evicted and moved between two scans, its stub's inode is unknown.
      const clues = entry?.stat.kind === 'file' ? [entry.stat.sizeBytes, nameOf(path)] : []
      const alike = clues.map((clue) => byClue.get(clue)).filter((one) => one && one.changedMs > entry!.stat.changedMs)
      return [...names.map((name) => byName.get(name)), ...alike].find(isRecent)
    }
    return changed.filter((each) => {
      const stub = each.now ? undefined : stubFor(each)
      if (stub) this.#moved.add(each.path)
      if (stub && each.entry) this.#link(each.path, stub)
      return !stub
    })
  }

  /**
   * Indexes evicted files at their new paths, once the folder has moved them to where their stubs are. Without an index
   * entry there, deleting the stub would bring the file back instead of deleting it from the folder. Call it before
   * queued removals are applied.
   */
  async follow(): Promise<void> {
    const { index, reports, turns } = this.#deps
    if (!this.#moved.values().some((path) => index.wanted(path))) return
    await turns.run(async () => {
      const places = new Map(this.unindexed.entries().map(([path, { inode }]) => [inode, path]))
      places.delete(undefined)
      const moved = new Map<string, IndexEntry>()
      for (const entry of [...this.#moved].sort().flatMap((path) => this.#movedEntry(path, places) ?? []))
        if (moved.has(parentOf(entry.path)) || index.get(parentOf(entry.path))) moved.set(entry.path, entry)
      if (moved.size === 0) return
      await index.write([...moved.values()].flatMap((entry) => [{ entry }, { done: entry.path }]))
      for (const [inode, path] of places.entries().filter(([, path]) => moved.has(path))) {
        this.#link(path, { inode })
        this.unindexed.delete(path)
        reports.problems.delete(path)
      }
      await this.save()
    })
  }

  /** The new entry of a path that is queued for removal, if the same item is queued where its stub is. */
  #movedEntry(from: string, places: ReadonlyMap<Stub['inode'], string>): IndexEntry | undefined {
    const { index } = this.#deps
    const entry = index.get(from)
    const removal = index.wanted(from)
    const inode = this.#indexed.get(from)
    if (!entry || !removal || removal.item || !places.has(inode)) return undefined
    // The contents of a package share its stub.
    let evicted = from
    while (this.#indexed.get(parentOf(evicted)) === inode) evicted = parentOf(evicted)
    const path = places.get(inode) + from.slice(evicted.length)
    const { item, tag } = index.wanted(path) ?? {}
    return item && isSameItem(entry.item, item) && !index.get(path) ? { ...entry, path, tag } : undefined
  }

  #link(path: string, { inode }: Pick<Stub, 'inode'>): void {
    if (this.#indexed.get(path) !== inode) this.#unsaved.add(path)
    this.#indexed.set(path, inode)
  }

  async #clueOf(stub: string, { changedMs }: FileStat): Promise<Stub['clue']> {
    const { files, root } = this.#deps
    if (changedMs <= this.#latestMs.atStart) return undefined
    // Without a size, the name serves as the clue.
    const sizeBytes = await files.read(root.at(stub), stubBytesMax).then(evictedSize, () => undefined)
    return sizeBytes || nameOf(evictedBy(stub)!)
  }
}
