// Shared by the TAR and ZIP writers: safe entry paths, and the buffer between an archive library and the response.
import { FilesError } from '../errors.ts'

const batchBytes = 64 * 1024

/**
 * Collects a library's output and joins small writes. The TAR and ZIP writers drain this buffer before they give the
 * library more input. A slow client therefore slows the reading of blocks, even if the library has no back-pressure.
 */
export class ArchiveOutput {
  readonly #ready: Uint8Array[] = []
  readonly #batch: Uint8Array[] = []
  #batchedBytes = 0

  write(chunk: Uint8Array): void {
    if (chunk.byteLength >= batchBytes) {
      this.#closeBatch()
      this.#ready.push(chunk)
      return
    }

    this.#batch.push(chunk)
    this.#batchedBytes += chunk.byteLength
    if (this.#batchedBytes >= batchBytes) this.#closeBatch()
  }

  /** Removes and returns the complete batches. */
  takeBatches(): Uint8Array[] {
    return this.#ready.splice(0)
  }

  /** Removes and returns everything written so far. */
  takeAll(): Uint8Array[] {
    this.#closeBatch()
    return this.takeBatches()
  }

  #closeBatch(): void {
    if (this.#batchedBytes > 0) this.#ready.push(Buffer.concat(this.#batch.splice(0)))
    this.#batchedBytes = 0
  }
}

/** Throws NAME_INVALID for a name that is not UTF-8, which the archive libraries would change. */
export function requireUtf8(name: string): string {
  if (name.isWellFormed()) return name
  throw new FilesError('NAME_INVALID', `${JSON.stringify(name)} is not UTF-8, and cannot be archived; export a CAR`)
}

/** The segments of a path, with `.` and `..` resolved. Throws NAME_INVALID if it leaves its root or is not UTF-8. */
export function insideOf(path: string): string[] {
  const inside: string[] = []
  for (const name of requireUtf8(path).split('/')) {
    if (name === '' || name === '.') continue
    if (name !== '..') {
      inside.push(name)
      continue
    }

    if (inside.length === 0)
      throw new FilesError(
        'NAME_INVALID',
        `the directory has an entry '${path.slice(0, 80)}', which would be extracted outside the directory`,
      )
    inside.pop()
  }
  return inside
}
