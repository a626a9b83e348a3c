// Notices during a scan that one directory has taken the place of another, for rename-order.ts. Directories are told
// apart by their *fingerprint*: the inode and birth time.
import type { FileStat } from '../../fs/user-files.ts'
import { diskLimits } from '../../limits.ts'

/**
 * Holds back the paths at which one directory has replaced another, since they may be part of a rename. The changed
 * paths after them are held back too: one of them may now have an ignored file of the moved directory, and that file
 * must not be read before the move is known.
 */
export class Replacements {
  readonly #heldPaths: string[] = []
  /** The fingerprints of the directories that have left a path. */
  readonly #leftFingerprints = new Set<string>()
  /** The fingerprints of the directories that have arrived at a path. */
  readonly #arrivedFingerprints = new Set<string>()
  /** Both fingerprints of each replacement. */
  readonly #replacementFingerprints = new Set<string>()

  get isHolding(): boolean {
    return this.#replacementFingerprints.size > 0
  }

  /**
   * True if a replaced or replacing directory was moved. False if the directories were only made again, as by restoring
   * a backup.
   */
  get hasMove(): boolean {
    return this.#replacementFingerprints
      .values()
      .some((fingerprint) => this.#leftFingerprints.has(fingerprint) && this.#arrivedFingerprints.has(fingerprint))
  }

  /** Compares the index's stat of a path with the disk's, and records a directory that has left or arrived there. */
  noteChange(indexedStat: FileStat | undefined, diskStat: FileStat | undefined): void {
    if (diskStat?.isFingerprintWeak || indexedStat?.fingerprint === diskStat?.fingerprint) return

    if (indexedStat?.kind === 'folder') this.#leftFingerprints.add(indexedStat.fingerprint)
    if (diskStat?.kind === 'folder') this.#arrivedFingerprints.add(diskStat.fingerprint)
    if (indexedStat?.kind === 'folder' && diskStat?.kind === 'folder')
      this.#replacementFingerprints.add(indexedStat.fingerprint).add(diskStat.fingerprint)
  }

  /** Takes a changed path, and returns the paths to process now. Too many held paths are all released. */
  holdOrPass(path: string): string[] {
    if (!this.isHolding) return [path]

    this.#heldPaths.push(path)
    return this.#heldPaths.length < diskLimits.originsKept ? [] : this.release()
  }

  /** Stops holding back, and returns the paths that were held. */
  release(): string[] {
    this.#leftFingerprints.clear()
    this.#arrivedFingerprints.clear()
    this.#replacementFingerprints.clear()

    return this.#heldPaths.splice(0)
  }
}
