// What a fetch has done so far: what came and from whom, and how much of the whole DAG is here.
import type { Block } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { FetchReport } from '../../core/ports.ts'
import type { Progress } from '../../core/progress.ts'
import { claimedDagBytes } from './claimed-sizes.ts'

export class Tally {
  readonly #report: FetchReport = { blocks: 0, bytes: 0, sources: {} }
  #doneBytes = 0
  /** Of the DAG being fetched, as its root claims; undefined while it is not known. */
  #totalBytes: number | undefined

  report(): FetchReport {
    return { ...this.#report, sources: { ...this.#report.sources } }
  }

  begin(root: Block): void {
    this.#totalBytes = claimedDagBytes(root)
  }

  came(sizeBytes: number, from: PeerId): void {
    this.#report.blocks++
    this.#report.bytes += sizeBytes
    this.#report.sources[from] = (this.#report.sources[from] ?? 0) + sizeBytes
    this.#doneBytes += sizeBytes
  }

  wasHere(sizeBytes: number): void {
    this.#doneBytes += sizeBytes
  }

  progress(peers: number): Progress {
    const done = this.#doneBytes
    // Blocks that are in the DAG several times come once, and whoever made it may have lied.
    const total = this.#totalBytes === undefined ? undefined : Math.max(this.#totalBytes, done)
    return { phase: 'fetching', done, total, unit: 'bytes', note: `from ${peers} ${peers === 1 ? 'peer' : 'peers'}` }
  }
}
