// Remembers the inode and change time of each file that one run has written. Any modification updates the change time,
// so a file that the user has since edited or replaced is not mistaken for the written one.
import type { CID } from 'multiformats/cid'
import type { FileId } from '../system/file-id.ts'
import type { Claim } from './ownership.ts'

/** A file's inode number and change time. */
export interface Place {
  ino: FileId
  ctimeMs: number
}

export class PlacedFiles {
  /** Only two numbers per file, since there may be millions. */
  readonly #changedMs = new Map<FileId, number>()
  /** For each file that this run has only given a mode or a time: its mark before that, by its mark afterwards. */
  readonly #marksBefore = new Map<string, string>()

  add({ ino, ctimeMs }: Place): void {
    this.#changedMs.set(ino, ctimeMs)
  }

  has({ ino, ctimeMs }: Place): boolean {
    return this.#changedMs.get(ino) === ctimeMs
  }

  addTouched(markBefore: string, markAfter: string): void {
    this.#marksBefore.set(markAfter, markBefore)
  }

  /** What to record about a file for which this run's content has `cid`. A file that was there first gets no claim. */
  claimsAfterRun(current: Place & { mark: string }, cid: CID, earlier: Claim[]): Claim[] {
    const { mark } = current
    if (this.has(current)) return [{ cid, mark }]

    const markBefore = this.#marksBefore.get(mark) ?? mark
    const unchanged = earlier.find((claim) => claim.mark === markBefore)
    if (unchanged) return [{ cid: unchanged.cid ?? cid, mark }]

    const wasWritten = earlier.some((claim) => cid.equals(claim.cid))
    return wasWritten ? [{ cid }] : earlier
  }
}
