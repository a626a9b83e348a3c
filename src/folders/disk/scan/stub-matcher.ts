// Finds the iCloud stub (see stubs.ts) that a missing file may have become after a move. The stub's inode is the best
// evidence, and otherwise a matching name or size has to do.
import type { Clock } from '../../../base/clock.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { nameOf, parentOf } from '../index/file-index.ts'

/**
 * A stub matches a missing file by name or size only within this time after it was first seen, since names such as
 * IMG_0001.jpg repeat.
 */
const recentMs = 600_000

/** What identifies an evicted file without its inode: its size in bytes, or its name if the stub gives no size. */
export type Clue = number | string

export interface Stub extends Pick<FileStat, 'inode' | 'changedMs'> {
  /** When it was first seen. */
  atMs: number
  /** Undefined if an earlier run has seen the stub. */
  clue: Clue | undefined
}

/** What is known about the paths that may be missing. */
export interface KnownPaths {
  /** The inodes of the stubs of indexed files, by the files' paths. */
  stubInodes: ReadonlyMap<string, Stub['inode']>
  withheldDeletions: ReadonlySet<string>
}

export class StubMatcher {
  readonly #known: KnownPaths
  readonly #byInode = new Map<Stub['inode'], Stub>()
  readonly #byName = new Map<string, Stub>()
  readonly #byClue = new Map<Stub['clue'], Stub>()
  /** Stubs that were first seen after this time are recent. */
  readonly #recentSinceMs: number

  /** `unindexed` has the stubs of files that are not in the index. Of several with one name or clue, the last wins. */
  constructor(unindexed: Iterable<readonly [path: string, stub: Stub]>, known: KnownPaths, clock: Clock) {
    this.#known = known

    for (const [path, stub] of unindexed) {
      if (stub.inode !== undefined) this.#byInode.set(stub.inode, stub)
      this.#byName.set(nameOf(path), stub)
      this.#byClue.set(stub.clue, stub)
    }
    this.#recentSinceMs = clock.monotonicMs() - recentMs
  }

  /** The stub that a missing path may have become. */
  stubFor(inspected: Inspected): Stub | undefined {
    const { path } = inspected

    // Check the ancestors too: a macOS package is a directory that is evicted whole.
    for (let ancestor = path; ancestor !== ''; ancestor = parentOf(ancestor)) {
      const stub = this.#byInode.get(this.#known.stubInodes.get(ancestor))
      if (stub) return stub
    }

    const wasWithheld = this.#known.withheldDeletions.has(path)
    const candidates = this.#similarStubs(inspected)
    return candidates.find((stub) => wasWithheld || stub.atMs > this.#recentSinceMs)
  }

  /** The stubs that match a missing path by name or size, which is weaker evidence than an inode. */
  #similarStubs({ path, parent, entry }: Inspected): Stub[] {
    const candidates: Stub[] = []

    // Match by name if the path's directory is gone too, or the path is known to have had a stub.
    const hadStub = this.#known.withheldDeletions.has(path) || this.#known.stubInodes.has(path)
    if (!parent || hadStub) {
      for (const name of path.split('/')) {
        const stub = this.#byName.get(name)
        if (stub) candidates.push(stub)
      }
    }

    // Also match by size or name: if the file was evicted and moved between two scans, its stub's inode is unknown.
    if (entry?.stat.kind === 'file') {
      for (const clue of [entry.stat.sizeBytes, nameOf(path)]) {
        const stub = this.#byClue.get(clue)
        if (stub && stub.changedMs > entry.stat.changedMs) candidates.push(stub)
      }
    }

    return candidates
  }
}
