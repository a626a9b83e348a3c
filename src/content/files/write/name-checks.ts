// Checks the names that one run of `writeTo` meets against the target disk, whose limits are not known beforehand. The
// disk is asked only about names that some disks refuse.
import { join } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { platform } from '../../../base/platform.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import { FilesError } from '../errors.ts'
import { describe, makeFolder, readFolder, removeFolder } from '../system/disk.ts'
import { type NameKey, nameKeyIn } from './already-there.ts'
import type { MissingReason } from './missing.ts'
import { foldedName, windowsProblemOf } from './names.ts'
import { temporaryPath } from './temporary.ts'

/** The characters that FAT, exFAT, NTFS and SMB shares may refuse. */
const riskyCharacters = /[\\:*?"<>|\u0001-\u001f]/g

export class NameChecks {
  readonly #random: Random
  #nameKey: NameKey | undefined
  readonly #allowsKind = new Map<string, boolean>()

  constructor(random: Random) {
    this.#random = random
  }

  /** False for the usual name, which needs no question to the disk. */
  mayRefuse(name: string): boolean {
    return !name.isWellFormed() || Buffer.byteLength(name) > limits.nameBytesMax || windowsProblemOf(name) !== undefined
  }

  /** Why the disk refuses this name in a directory, if it does. */
  async refusalOf(folder: string, name: string): Promise<MissingReason | undefined> {
    // Node.js would write it with replacement characters.
    if (!name.isWellFormed()) return 'encoding'

    const problem = windowsProblemOf(name)
    if (problem && platform.name === 'win32') return 'name'

    const statsOrErrorCode = await describe(join(folder, name)).catch(codeOf)
    if (statsOrErrorCode === 'NAME_INVALID') return 'long'
    if (!problem) return undefined

    // Disks with the rules of Windows are mounted on other systems too. One answer holds for all names of a kind.
    const kind = problem + [...new Set(name.match(riskyCharacters))].sort().join('')
    const isAllowed = this.#allowsKind.get(kind) ?? (await this.#tryName(folder, name))
    this.#allowsKind.set(kind, isAllowed)

    return isAllowed ? undefined : 'name'
  }

  /** How the disk compares names. It is tested when it first matters. */
  async keyIn(folder: string): Promise<NameKey> {
    this.#nameKey ??= await nameKeyIn(folder, this.#random)
    return this.#nameKey
  }

  /** For a name that differs from another only in case or Unicode form: throws if the disk treats them as one. */
  async requireDistinct(folder: string, name: string): Promise<void> {
    const keyOf = await this.keyIn(folder)
    if (![keyOf('\u00e9'), keyOf('E\u0301')].includes(keyOf('\u00c9'))) return

    throw new FilesError(
      'NAME_INVALID',
      `'${join(folder, name)}' and another file have names that this disk treats as the same, such as names that differ only in case`,
    )
  }

  /**
   * Creates the name in a temporary directory. Disks refuse a name with many different errors, or silently shorten it.
   * Throws what making that directory throws.
   */
  async #tryName(folder: string, name: string): Promise<boolean> {
    const probe = temporaryPath(join(folder, 'names'), this.#random)
    await makeFolder(probe)

    await makeFolder(join(probe, name)).catch(useFallback)
    const { entries } = await readFolder(probe)
    for (const entry of entries) await removeFolder(join(probe, entry.name))
    await removeFolder(probe)

    return entries.some((entry) => foldedName(entry.name) === foldedName(name))
  }
}
