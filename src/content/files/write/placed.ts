// Remembers the inode and change time of each file that one run has written. Any modification updates the change time,
// so a file that the user has since edited or replaced is not mistaken for the written one.
import type { FileId } from '../system/file-id.ts'

/** A file's inode number and change time. */
export interface Place {
  ino: FileId
  ctimeMs: number
}

export class PlacedFiles {
  /** The directories that this run has entered, each before its contents. `fresh`: it has also created it. */
  readonly folders: { path: string; fresh: boolean }[] = []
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

  /** True if this run has written the file, or if nothing but this run has changed it since it had `earlierMark`. */
  isOwn(current: Place & { mark: string }, earlierMark: string | undefined): boolean {
    const markBefore = this.#marksBefore.get(current.mark) ?? current.mark
    return markBefore === earlierMark || this.has(current)
  }
}
