// Remembers the inode and change time of each file that one run has written. Any modification updates the change time,
// so a file that the user has since edited or replaced is not mistaken for the written one.
import type { FileId } from '../system/file-id.ts'

/** A file's inode number and change time. */
export interface Place {
  ino: FileId
  ctimeMs: number
}

export class PlacedFiles {
  /** Only two numbers per file, since there may be millions. */
  readonly #changedMs = new Map<FileId, number>()

  add({ ino, ctimeMs }: Place): void {
    this.#changedMs.set(ino, ctimeMs)
  }

  has({ ino, ctimeMs }: Place): boolean {
    return this.#changedMs.get(ino) === ctimeMs
  }
}
