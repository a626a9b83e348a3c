// When iCloud evicts `a.jpg` from the disk, it leaves a small *stub* named `.a.jpg.icloud` in its place. This module
// tracks those stubs, and reports the files whose content the folder lacks. Unless it is called `stubPath`, a path here
// is that of the evicted file.
//
// If the user moves a stub, a scan sees a deleted file, and cannot read it at its new path. Sharing only the deletion
// would remove all copies of the file, so the deletion is *withheld*. fs/inspector.ts protects files whose stubs have
// not moved.
//
// The index has an entry for each synchronized path (`index.get`), and a queue of the folder's changes that have yet to
// be applied to the disk (`index.wanted`).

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

/** What identifies an evicted file without its inode: its size in bytes, or its name if the stub gives no size. */
type Clue = number | string

interface Stub extends Pick<FileStat, 'inode' | 'changedMs'> {
  /** When it was first seen. */
  atMs: number
  /** Undefined if an earlier run has seen the stub. */
  clue: Clue | undefined
}

/** The stubs of unindexed files, by what may connect them to a missing path. The latest of each name or clue wins. */
interface StubLookup {
  byInode: ReadonlyMap<Stub['inode'], Stub>
  byName: ReadonlyMap<string, Stub>
  byClue: ReadonlyMap<Stub['clue'], Stub>
  /** Stubs that were first seen after this time are recent (`recentMs`). */
  recentSinceMs: number
}

export class Stubs {
  /** The stubs of files that are not in the index, by the paths of those files. */
  readonly unindexed = new ScanFindings<Stub>()
  /** The inodes of the stubs of indexed files, by the files' paths. An entry is kept when its stub vanishes. */
  readonly #stubInodes = new Map<string, FileStat['inode']>()
  /** Paths whose deletions are withheld. */
  readonly #withheldDeletions = new Set<string>()
  /** Paths whose entries in `#stubInodes` have changed since the last `save`. */
  readonly #unsaved = new Set<string>()
  /** The latest ctime of any stub that has been in `unindexed`: as of startup, as last saved, and now. */
  readonly #latestMs: { atStart: number; saved: number; current: number }
  readonly #deps: StubsDeps

  constructor(deps: StubsDeps) {
    this.#deps = deps
    const { latestStubMs } = deps.index
    this.#latestMs = { atStart: latestStubMs, saved: latestStubMs, current: latestStubMs }

    // A path that has left the index is only marked as unsaved, so that the next `save` deletes its row.
    for (const [path, inode] of deps.index.stubs()) {
      if (deps.index.get(path)) this.#stubInodes.set(path, inode)
      else this.#unsaved.add(path)
    }

    deps.index.onWrite((change) => {
      if ('entry' in change) this.#unlink(change.entry.path)
      else if ('forget' in change) this.#unlink(change.forget)
    })
  }

  /** Warnings about the evicted files of a lean folder, where the file was this machine's only copy. */
  get warnings(): Warning[] {
    if (!this.#deps.storage.mayLackCopies) return []

    const paths = this.#stubInodes.keys().take(diskLimits.problemsShown)
    return Array.from(paths, (path) => ({ path, losses: ['evicted'] }))
  }

  get isUnsaved(): boolean {
    return this.#unsaved.size > 0 || this.#latestMs.current > this.#latestMs.saved
  }

  /** Stores what the next run needs to recognize moved stubs. */
  async save(): Promise<void> {
    const latestStubMs = this.#latestMs.current
    const rows = Array.from(this.#unsaved, (evicted) => ({ evicted, inode: this.#stubInodes.get(evicted) }))
    await this.#deps.index.write([...rows, { latestStubMs }])

    for (const { evicted, inode } of rows) {
      if (this.#stubInodes.get(evicted) === inode) this.#unsaved.delete(evicted)
    }
    this.#latestMs.saved = latestStubMs
  }

  /**
   * Records a stub that a scan has seen, or forgets one that no longer counts. For an indexed file it remembers the
   * stub's inode. A file that is not in the index cannot be shared while it is evicted, and is reported as a problem.
   */
  async note(stubPath: string, diskStat: FileStat | Error | undefined): Promise<void> {
    const { index, root, reports, exclusions, clock } = this.#deps
    const path = evictedBy(stubPath)!

    const isIrrelevant = this.#isFromOtherMachine(stubPath, path) || exclusions.has(path, false)
    const isFile = diskStat !== undefined && !(diskStat instanceof Error) && diskStat.kind === 'file'
    if (!isFile || isIrrelevant || (await root.has(path))) {
      const wasTracked = this.unindexed.delete(path)
      if (wasTracked) reports.problems.delete(path)
      return
    }

    if (index.get(path)) {
      this.#link(path, diskStat)
      return
    }

    const firstSighting = this.unindexed.get(path) ?? {
      atMs: clock.monotonicMs(),
      clue: await this.#clueOf(stubPath, diskStat),
    }
    this.unindexed.set(path, { ...firstSighting, inode: diskStat.inode, changedMs: diskStat.changedMs })
    this.#latestMs.current = Math.max(this.#latestMs.current, diskStat.changedMs)
    reports.problems.set(path, 'its content is only in iCloud; it is shared once you download it in Finder')
  }

  /** Potluck 0.4 shared stubs as files, so they are also on machines that cannot download from iCloud. */
  #isFromOtherMachine(stubPath: string, path: string): boolean {
    const { index } = this.#deps
    if (index.get(path)) return false

    return index.get(stubPath)?.receivedAtMs !== undefined || index.wanted(stubPath) !== undefined
  }

  /** Leaves out the missing paths whose stubs may be elsewhere in the folder now. */
  withoutMoved(changed: Inspected[]): Inspected[] {
    if (this.unindexed.size === 0 || changed.every(({ diskStat }) => diskStat)) return changed

    const lookup = this.#lookup()
    return changed.filter((inspected) => {
      const stub = inspected.diskStat ? undefined : this.#stubFor(inspected, lookup)
      if (!stub) return true

      this.#withheldDeletions.add(inspected.path)
      if (inspected.entry) this.#link(inspected.path, stub)
      return false
    })
  }

  #lookup(): StubLookup {
    const byInode = new Map<Stub['inode'], Stub>()
    const byName = new Map<string, Stub>()
    const byClue = new Map<Stub['clue'], Stub>()

    for (const [path, stub] of this.unindexed.entries()) {
      if (stub.inode !== undefined) byInode.set(stub.inode, stub)
      byName.set(nameOf(path), stub)
      byClue.set(stub.clue, stub)
    }

    return { byInode, byName, byClue, recentSinceMs: this.#deps.clock.monotonicMs() - recentMs }
  }

  /** The stub that a missing path may have become. */
  #stubFor(inspected: Inspected, lookup: StubLookup): Stub | undefined {
    const { path } = inspected

    // Check the ancestors too: a macOS package is a directory that is evicted whole.
    for (let ancestor = path; ancestor !== ''; ancestor = parentOf(ancestor)) {
      const stub = lookup.byInode.get(this.#stubInodes.get(ancestor))
      if (stub) return stub
    }

    const wasWithheld = this.#withheldDeletions.has(path)
    const candidates = this.#similarStubs(inspected, lookup)
    return candidates.find((stub) => wasWithheld || stub.atMs > lookup.recentSinceMs)
  }

  /** The stubs that match a missing path by name or size, which is weaker evidence than an inode. */
  #similarStubs({ path, parent, entry }: Inspected, lookup: StubLookup): Stub[] {
    const candidates: Stub[] = []

    // Match by name if the path's directory is gone too, or the path is known to have had a stub.
    if (!parent || this.#withheldDeletions.has(path) || this.#stubInodes.has(path)) {
      for (const name of path.split('/')) {
        const stub = lookup.byName.get(name)
        if (stub) candidates.push(stub)
      }
    }

    // Also match by size or name: if the file was evicted and moved between two scans, its stub's inode is unknown.
    if (entry?.stat.kind === 'file') {
      for (const clue of [entry.stat.sizeBytes, nameOf(path)]) {
        const stub = lookup.byClue.get(clue)
        if (stub && stub.changedMs > entry.stat.changedMs) candidates.push(stub)
      }
    }

    return candidates
  }

  /**
   * Indexes evicted files at their new paths, once the folder has moved them to where their stubs are. Without an index
   * entry there, deleting the stub would bring the file back instead of deleting it from the folder. Call it before
   * queued removals are applied.
   */
  async follow(): Promise<void> {
    const { index, reports, turns } = this.#deps
    if (!this.#withheldDeletions.values().some((path) => index.wanted(path))) return

    await turns.run(async () => {
      const pathByInode = new Map<Stub['inode'], string>()
      for (const [path, { inode }] of this.unindexed.entries()) {
        if (inode !== undefined) pathByInode.set(inode, path)
      }

      const movedEntries = this.#movedEntries(pathByInode)
      if (movedEntries.size === 0) return

      // Index each file at its new path, and take that path off the queue (`done`), so that nothing is written there.
      await index.write([...movedEntries.values()].flatMap((entry) => [{ entry }, { done: entry.path }]))
      for (const [inode, path] of pathByInode) {
        if (!movedEntries.has(path)) continue
        this.#link(path, { inode })
        this.unindexed.delete(path)
        reports.problems.delete(path)
      }
      await this.save()
    })
  }

  /** The new entries of withheld paths that have moved to their stubs, by new path. Each needs an indexed parent. */
  #movedEntries(pathByInode: ReadonlyMap<Stub['inode'], string>): Map<string, IndexEntry> {
    const movedEntries = new Map<string, IndexEntry>()
    // Sorted, so that a directory comes before its contents.
    for (const path of [...this.#withheldDeletions].sort()) {
      const entry = this.#movedEntry(path, pathByInode)
      if (!entry) continue

      const parent = parentOf(entry.path)
      if (movedEntries.has(parent) || this.#deps.index.get(parent)) movedEntries.set(entry.path, entry)
    }
    return movedEntries
  }

  /** The new entry of a path that is queued for removal, if the same item is queued where its stub is. */
  #movedEntry(from: string, pathByInode: ReadonlyMap<Stub['inode'], string>): IndexEntry | undefined {
    const { index } = this.#deps
    const entry = index.get(from)
    const removal = index.wanted(from)
    const inode = this.#stubInodes.get(from)
    const isRemovalQueued = removal !== undefined && !removal.item
    if (!entry || !isRemovalQueued || !pathByInode.has(inode)) return undefined

    // What iCloud evicted may be a package that contains `from`. If `a.pages` has moved to `docs/a.pages`, then
    // `a.pages/data` is at `docs/a.pages/data`.
    let evictedRoot = from
    while (this.#stubInodes.get(parentOf(evictedRoot)) === inode) evictedRoot = parentOf(evictedRoot)
    const pathInPackage = from.slice(evictedRoot.length)
    const path = pathByInode.get(inode) + pathInPackage

    const { item, tag } = index.wanted(path) ?? {}
    if (!item || !isSameItem(entry.item, item) || index.get(path)) return undefined
    return { ...entry, path, tag }
  }

  #link(path: string, { inode }: Pick<Stub, 'inode'>): void {
    if (this.#stubInodes.get(path) !== inode) this.#unsaved.add(path)
    this.#stubInodes.set(path, inode)
  }

  #unlink(path: string): void {
    if (this.#stubInodes.delete(path)) this.#unsaved.add(path)
    this.#withheldDeletions.delete(path)
  }

  async #clueOf(stubPath: string, { changedMs }: FileStat): Promise<Clue | undefined> {
    const { files, root } = this.#deps
    if (changedMs <= this.#latestMs.atStart) return undefined

    // If the size cannot be read, the name serves as the clue.
    const sizeBytes = await files.read(root.at(stubPath), stubBytesMax).then(evictedSize, () => undefined)
    return sizeBytes || nameOf(evictedBy(stubPath)!)
  }
}
