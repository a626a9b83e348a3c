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
import type { Inspected } from '../fs/inspected.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type Reports, ScanFindings } from '../reports.ts'
import type { Storage } from '../storage.ts'
import type { Exclusions } from './exclusions.ts'
import { type Clue, type KnownPaths, type Stub, StubMatcher } from './stub-matcher.ts'
import { entriesAtStubs } from './stub-moves.ts'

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
      if ('entry' in change) this.#forgetPath(change.entry.path)
      else if ('forget' in change) this.#forgetPath(change.forget)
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
      this.#rememberInode(path, diskStat)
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

    const matcher = new StubMatcher(this.unindexed.entries(), this.#knownPaths, this.#deps.clock)
    const remaining: Inspected[] = []
    for (const inspected of changed) {
      const stub = inspected.diskStat ? undefined : matcher.stubFor(inspected)
      if (stub) this.#withholdDeletion(inspected, stub)
      else remaining.push(inspected)
    }
    return remaining
  }

  #withholdDeletion({ path, entry }: Inspected, stub: Stub): void {
    this.#withheldDeletions.add(path)
    if (entry) this.#rememberInode(path, stub)
  }

  get #knownPaths(): KnownPaths {
    return { stubInodes: this.#stubInodes, withheldDeletions: this.#withheldDeletions }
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

      const movedEntries = entriesAtStubs(index, { ...this.#knownPaths, pathByInode })
      if (movedEntries.size === 0) return

      // Index each file at its new path, and take that path off the queue (`done`), so that nothing is written there.
      await index.write([...movedEntries.values()].flatMap((entry) => [{ entry }, { done: entry.path }]))
      for (const [inode, path] of pathByInode) {
        if (!movedEntries.has(path)) continue
        this.#rememberInode(path, { inode })
        this.unindexed.delete(path)
        reports.problems.delete(path)
      }
      await this.save()
    })
  }

  #rememberInode(path: string, { inode }: Pick<Stub, 'inode'>): void {
    if (this.#stubInodes.get(path) !== inode) this.#unsaved.add(path)
    this.#stubInodes.set(path, inode)
  }

  #forgetPath(path: string): void {
    if (this.#stubInodes.delete(path)) this.#unsaved.add(path)
    this.#withheldDeletions.delete(path)
  }

  async #clueOf(stubPath: string, { changedMs }: FileStat): Promise<Clue | undefined> {
    const { files, root } = this.#deps
    const wasSeenByEarlierRun = changedMs <= this.#latestMs.atStart
    if (wasSeenByEarlierRun) return undefined

    // If the size cannot be read, the name serves as the clue.
    const sizeBytes = await files.read(root.at(stubPath), stubBytesMax).then(evictedSize, () => undefined)
    return sizeBytes || nameOf(evictedBy(stubPath)!)
  }
}
