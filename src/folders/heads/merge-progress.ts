// Remembers, for each other machine, which of its states of a folder was merged last, and which could not be fetched.
import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../core/peer.ts'
import type { Head } from '../registry/records.ts'

export class MergeProgress {
  /** By machine, the last state that was merged. */
  readonly #merged = new Map<PeerId, string>()
  /** By machine, the last state that a catch-up could not fetch. */
  readonly #unavailable = new Map<PeerId, string>()
  /** The machines whose last merged state is from the middle of their first scan. */
  readonly #mergedMidScan = new Set<PeerId>()

  /** The number of machines of which some state has been merged. */
  get machineCount(): number {
    return this.#merged.size
  }

  /** True if `root` is the state of that machine that was merged last. */
  hasMerged(peer: PeerId, root: CID): boolean {
    return this.#merged.get(peer) === root.toString()
  }

  noteMerged({ peer, root, isFirstScan }: Head): void {
    this.#merged.set(peer, root.toString())
    if (isFirstScan) this.#mergedMidScan.add(peer)
    else this.#mergedMidScan.delete(peer)
  }

  /** Call it for each received head, because a first scan may end without a further change of the state. */
  noteHead(peer: PeerId, head: Head): void {
    if (!head.isFirstScan && this.hasMerged(peer, head.grouped ?? head.root)) this.#mergedMidScan.delete(peer)
  }

  /** True if the machine is still in its first scan, or only a state from the middle of that scan has been merged. */
  lacksFirstScan({ peer, root, grouped, isFirstScan }: Head): boolean {
    if (isFirstScan) return true
    return this.#mergedMidScan.has(peer) && !this.hasMerged(peer, grouped ?? root)
  }

  noteUnavailable({ peer, root }: Head): void {
    this.#unavailable.set(peer, root.toString())
  }

  wasUnavailable({ peer, root }: Head): boolean {
    return this.#unavailable.get(peer) === root.toString()
  }
}
