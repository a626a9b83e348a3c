// The progress of a fetch: the blocks and bytes received, their sources, and how much of the DAG is stored locally.
import type { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { FetchReport } from '../../core/ports.ts'
import type { Progress } from '../../core/progress.ts'
import { counted } from '../../core/units.ts'
import { claimedDagBytes } from './claimed-sizes.ts'

export class FetchTally {
  readonly #report: FetchReport = { blocks: 0, bytes: 0, sources: {} }
  #doneBytes = 0
  /** The size of the DAG as its root declares it; undefined while unknown. */
  #totalBytes: number | undefined

  report(): FetchReport {
    return { ...this.#report, sources: { ...this.#report.sources } }
  }

  begin(root: Block): void {
    this.#totalBytes = claimedDagBytes(root)
  }

  /** At most, if the root has told the truth. */
  get leftBytes(): number | undefined {
    return this.#totalBytes === undefined ? undefined : this.#totalBytes - this.#doneBytes
  }

  received(sizeBytes: number, from: PeerId): void {
    this.#report.blocks++
    this.#report.bytes += sizeBytes
    this.#report.sources[from] = (this.#report.sources[from] ?? 0) + sizeBytes
    this.#doneBytes += sizeBytes
  }

  foundLocally(sizeBytes: number): void {
    this.#doneBytes += sizeBytes
  }

  progress(peers: number): Progress {
    const done = this.#doneBytes
    // The declared size is inexact: repeated blocks are fetched only once, and the DAG's author may have lied.
    const total = this.#totalBytes === undefined ? undefined : Math.max(this.#totalBytes, done)
    return { phase: 'fetching', done, total, unit: 'bytes', note: `from ${counted(peers, 'peer')}` }
  }
}
