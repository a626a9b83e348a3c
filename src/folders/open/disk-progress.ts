// Tracks which state of a folder was last written to its directory, and lists the changes that remain to be written.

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
  /** Its `state` is the current state, `done` the last one fully written, and `next` the one being written. */
  roots: StateRoots
  breaks: Breaks
  topOf: (state: CID) => Promise<State['top']>
}

export class DiskProgress {
  /** The state that is being applied to the disk. */
  target: CID | undefined
  readonly #deps: Deps
  /**
   * Paths that were edited since a state was last fully written to the disk, and so may differ from that state. The set
   * is not durable, so a disk that was behind when the last process ended gets a full comparison.
   */
  readonly #edited = new Set<string>()
  /**
   * Paths that an unfinished pass has listed for writing. It may have written them already, so they too may differ from
   * the last fully written state.
   */
  readonly #listed = new Set<string>()
  #needsFullComparison: boolean

  constructor(deps: Deps) {
    this.#deps = deps

    // Without a written state, the disk counts as behind even if the folder has no state either.
    const { done, state } = deps.roots
    const isDiskCurrent = done !== undefined && done.toString() === state?.toString()
    this.#needsFullComparison = !isDiskCurrent
  }

  /** Begins a pass that writes this state to the disk. `isAll` in the result: every path is listed, changed or not. */
  changes({ cid, top }: { cid: CID | undefined; top: State['top'] }, options: ChangesOptions): Changes {
    this.target = cid
    const hasOverflowed = Math.max(this.#edited.size, this.#listed.size) >= folderLimits.changedPathsMax
    const isAll = this.#needsFullComparison || hasOverflowed || options.isAll === true
    return { root: cid?.toString() ?? '', isAll, wanted: this.#wanted(top, { ...options, isAll }) }
  }

  /** Records a locally edited path. Stops at `changedPathsMax` paths, because the next pass then compares all paths. */
  noteEdited(path: string): void {
    if (this.#edited.size < folderLimits.changedPathsMax) this.#edited.add(path)
  }

  /** Records that a pass has completely written the state `root`. The folder may have moved on to `present` since. */
  async written(root: string, present: CID | undefined): Promise<void> {
    const { roots } = this.#deps

    // Ignore a state that is neither the present one nor the one being written.
    const writtenCid = [present, roots.next].find((cid) => cid?.toString() === root)
    if (!writtenCid) return
    const isPresent = writtenCid === present

    await roots.keepDone(writtenCid)
    this.#needsFullComparison = false

    // Forget the listed paths, unless a pass for another state has begun.
    if (writtenCid.equals(this.target)) this.#listed.clear()

    // Forget the edited paths only if the written state is still the present one. Otherwise some of the edits may
    // belong to a later state.
    if (isPresent) this.#edited.clear()
  }

  async *#wanted(top: State['top'], { isAll, enters, signal }: ChangesOptions): AsyncGenerator<Wanted> {
    const { nodes, roots, breaks, topOf } = this.#deps
    const done = isAll ? undefined : roots.done

    try {
      const before = done && (await topOf(done))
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
