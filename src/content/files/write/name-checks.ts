// Checks the names that one run of `writeTo` meets against the target disk, whose limits are not known beforehand.
import { join } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { FilesError } from '../errors.ts'
import { describe } from '../system/disk.ts'
import { foldsNames } from './already-there.ts'

interface LongNames {
  /** The path of the first entry whose name is too long. */
  first: string
  count: number
}

export class NameChecks {
  readonly #random: Random
  /** Entries whose names are too long for this disk. They fail the run only after all else is written. */
  #tooLong: LongNames | undefined
  /** Whether the disk treats names that differ only in case or Unicode form as one. Tested when it first matters. */
  #foldsNames: boolean | undefined

  constructor(random: Random) {
    this.#random = random
  }

  /** Returns true if the disk rejects the entry's name, and notes that for the end of the run. */
  async skipIfTooLong(path: string): Promise<boolean> {
    const statsOrErrorCode = await describe(path).catch(codeOf)
    if (statsOrErrorCode !== 'NAME_INVALID') return false

    this.#tooLong ??= { first: path, count: 0 }
    this.#tooLong.count++
    return true
  }

  /** For a name that differs from another only in case or Unicode form: throws if the disk treats them as one. */
  async requireDistinct(folder: string, name: string): Promise<void> {
    this.#foldsNames ??= await foldsNames(folder, this.#random)
    if (this.#foldsNames) throw sameNameError(join(folder, name))
  }

  /** Throws NAME_INVALID if `skipIfTooLong` has skipped an entry. */
  requireNoneSkipped(): void {
    if (this.#tooLong) throw longNamesError(this.#tooLong)
  }
}

function longNamesError({ first, count }: LongNames): FilesError {
  const others = count > 1 ? ` and ${count - 1} more` : ''
  return new FilesError(
    'NAME_INVALID',
    `cannot write '${first}'${others}: the name is too long for this disk; everything else was written`,
  )
}

function sameNameError(path: string): FilesError {
  return new FilesError(
    'NAME_INVALID',
    `'${path}' and another file have names that this disk treats as the same, such as names that differ only in case`,
  )
}
