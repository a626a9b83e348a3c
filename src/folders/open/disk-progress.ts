// How far a folder's directory has followed its state, and what it still has to do.

import type { CID } from 'multiformats/cid'
import type { Breaks } from '../../base/breaks.ts'
import { codeOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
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
  /** The state that the disk is being brought to. */
  target: CID | undefined
  readonly #deps: Deps
  /**
   * Paths that were edited on the disk, or written to it, since it had all of a state: that state does not know what lies there. Not durable, and so a
   * disk that was not done when the last process ended is compared with everything.
   */
  readonly #edited = new Set<string>()
  #isUnsure: boolean

  constructor(deps: Deps) {
    this.#deps = deps
    this.#isUnsure = deps.roots.done?.toString() !== (deps.roots.state?.toString() ?? '')
  }

  changes({ cid, top }: { cid: CID | undefined; top: State['top'] }, options: ChangesOptions): Changes {
    this.target = cid
    const isAll = this.#isUnsure || this.#edited.size >= limits.folderSuspectsMost || options.isAll === true
    return { root: cid?.toString() ?? '', isAll, wanted: this.#wanted(top, { ...options, isAll }) }
  }

  /** Of very many it is enough to know that: everything is compared then. */
  noteEdited(path: string): void {
    if (this.#edited.size < limits.folderSuspectsMost) this.#edited.add(path)
  }

  /** The disk has all of the state `root`. */
  async written(root: string, present: CID | undefined): Promise<void> {
    const { roots } = this.#deps
    const known = [present, roots.next].find((cid) => cid?.toString() === root)
    if (!known) return
    await roots.keepDone(known)
    this.#isUnsure = false
    // What was edited meanwhile is in a later state.
    if (known === present) this.#edited.clear()
  }

  async *#wanted(top: State['top'], { isAll, enters, signal }: ChangesOptions): AsyncGenerator<Wanted> {
    const { nodes, roots, breaks, topOf } = this.#deps
    const done = isAll ? undefined : roots.done
    try {
      const pair = { before: done && (await topOf(done)), now: top, edited: isAll ? [] : [...this.#edited], enters }
      for await (const wanted of wantedAfterEdits(nodes, pair)) {
        await breaks.due({ signal })
        // It may be there, and all the rest not.
        this.noteEdited(wanted.path)
        yield isMarker(wanted.path, wanted.item) ? { path: wanted.path, item: undefined, tag: undefined } : wanted
      }
    } catch (error) {
      // Nobody repairs a state that has been superseded. The next pass does without it.
      if (codeOf(error) === 'NOT_FOUND' || codeOf(error) === 'CORRUPT') this.#isUnsure = true
      throw error
    }
  }
}
