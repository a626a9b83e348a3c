// Tracks which state of a folder was last applied to its directory, and lists the changes that remain to be written.
// The disk applies one state in each pass: it calls `changes`, writes them, and then reports with `noteApplied`.

import type { CID } from 'multiformats/cid'
import type { Breaks } from '../../base/breaks.ts'
import { codeOf } from '../../base/errors.ts'
import { folderLimits } from '../limits.ts'
import { wantedAfterEdits } from '../map/differences.ts'
import type { Nodes } from '../map/nodes.ts'
import type { State } from '../map/types.ts'
import { isMarker } from '../objects/markers.ts'
import type { StateRoots } from '../state/roots.ts'
import type { Changes, ChangesOptions, Wanted } from '../types.ts'

interface Deps {
  nodes: Nodes
  roots: StateRoots
  breaks: Breaks
  topOf: (state: CID) => Promise<State['top']>
}

export class DiskProgress {
  stateOfLatestPass: CID | undefined
  readonly #deps: Deps
  /**
   * Paths that were edited since a state was last fully applied to the disk, and so may differ from that state. The set
   * is not durable, so a disk that was behind when the last process ended gets a full comparison.
   */
  readonly #edited = new Set<string>()
  /**
   * Paths that an unfinished pass has listed for writing. It may have written them already, so they too may differ from
   * the last fully applied state.
   */
  readonly #listed = new Set<string>()
  #needsFullComparison: boolean

  constructor(deps: Deps) {
    this.#deps = deps

    // Without an applied state, the disk counts as behind even if the folder has no state either.
    const { lastApplied, state: current } = deps.roots
    const isDiskCurrent = lastApplied !== undefined && lastApplied.toString() === current?.toString()
    this.#needsFullComparison = !isDiskCurrent
  }

  /** Begins a pass that applies this state to the disk. `isAll` in the result: every path is listed, changed or not. */
  changes({ cid, top }: { cid: CID | undefined; top: State['top'] }, options: ChangesOptions): Changes {
    this.stateOfLatestPass = cid
    const hasOverflowed = Math.max(this.#edited.size, this.#listed.size) >= folderLimits.changedPathsMax
    const isAll = this.#needsFullComparison || hasOverflowed || options.isAll === true
    return { root: cid?.toString() ?? '', isAll, wanted: this.#wanted(top, { ...options, isAll }) }
  }

  /** Records a locally edited path. Stops at `changedPathsMax` paths, because the next pass then compares all paths. */
  noteEdited(path: string): void {
    if (this.#edited.size < folderLimits.changedPathsMax) this.#edited.add(path)
  }

  /** Records that a pass has finished. `appliedCid` is the CID of its state, as `changes` returned it in `root`. */
  async noteApplied(appliedCid: string, current: CID | undefined): Promise<void> {
    const { roots } = this.#deps

    // If the folder has changed during the pass, the pass's state was kept as `stillApplying`. Ignore any other state.
    const isCurrent = current?.toString() === appliedCid
    const applied = isCurrent ? current : roots.stillApplying
    if (applied?.toString() !== appliedCid) return

    await roots.keepApplied(applied)
    this.#needsFullComparison = false

    // Forget the listed paths, unless a pass for another state has begun.
    if (applied.equals(this.stateOfLatestPass)) this.#listed.clear()

    // If the folder has changed during the pass, some of the edits may belong to the later state.
    if (isCurrent) this.#edited.clear()
  }

  async *#wanted(top: State['top'], { isAll, enters, signal }: ChangesOptions): AsyncGenerator<Wanted> {
    const { nodes, roots, breaks, topOf } = this.#deps
    const lastApplied = isAll ? undefined : roots.lastApplied

    try {
      const before = lastApplied && (await topOf(lastApplied))
      const edited = isAll ? [] : this.#edited.union(this.#listed)
      for await (const wanted of wantedAfterEdits(nodes, { before, now: top, edited, enters })) {
        await breaks.due({ signal })
        if (this.#listed.size < folderLimits.changedPathsMax) this.#listed.add(wanted.path)

        // An S3 directory marker is an empty file that disks leave out, so list it as a removal.
        yield isMarker(wanted.path, wanted.item) ? { path: wanted.path, item: undefined, tag: undefined } : wanted
      }
    } catch (error) {
      // The lost block may belong to a superseded state, and those are never repaired. Make the next pass a full
      // comparison, which does not read that state.
      if (codeOf(error) === 'NOT_FOUND' || codeOf(error) === 'CORRUPT') this.#needsFullComparison = true
      throw error
    }
  }
}
