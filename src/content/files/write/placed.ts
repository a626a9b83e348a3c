// How files lay on the disk when one run had put them at their places. Whatever is done to a file changes the time that is kept here,
// so what people have edited or replaced since is not taken for what was written.

/** What the system says of a file: its number on the disk, and when anything was done to it last. */
export interface Place {
  ino: number
  ctimeMs: number
}

export class PlacedFiles {
  /** Two numbers for each, since there may be millions. */
  readonly #changedMs = new Map<number, number>()

  add({ ino, ctimeMs }: Place): void {
    this.#changedMs.set(ino, ctimeMs)
  }

  has({ ino, ctimeMs }: Place): boolean {
    return this.#changedMs.get(ino) === ctimeMs
  }
}
