// The folder's own root on this disk. Whether it is the one that was opened decides over all that is in it: where a disk is not
// mounted everything is missing, and nothing has been deleted.

import { dirname, join, sep } from 'node:path'
import { sentenceOf } from '../../../base/errors.ts'
import { pathIn } from '../../../content/files/write/names.ts'
import { FoldersError } from '../../errors.ts'
import { isShifted } from '../decide.ts'
import { type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Seen, UserFiles } from './user-files.ts'

/** What is looked for where another disk seems to be. */
const lookedFor = 1_000

const undoing = "If it was deleted by mistake, 'potluck folder restore' brings it back"

export const silentText = (path: string): string => `the disk of '${path}' does not answer`

export class Root {
  /** Absolute, and no link. */
  readonly path: string
  readonly #files: UserFiles
  readonly #memory: Memory
  /** Folders that have not been away since something known was found in them. */
  readonly #sure = new Set<string>()

  constructor(deps: { files: UserFiles; memory: Memory }, path: string) {
    this.path = path
    this.#files = deps.files
    this.#memory = deps.memory
  }

  at(path: string): string {
    if (path === '') return this.path
    return sep === '/' ? pathIn(this.path, path) : join(this.path, path)
  }

  /** Set while its disk hangs. */
  get silence(): string | undefined {
    return (this.#files.silentMs?.(this.path) ?? 0) >= diskLimits.silentMs ? silentText(this.path) : undefined
  }

  /** True if anything is at this path, or that cannot be told. */
  has(path: string): Promise<boolean> {
    return this.#files.look(this.at(path)).then(Boolean, () => true)
  }

  /** Throws FOLDER_PAUSED, with the reason, if the root is not there or another one is. */
  async require(): Promise<Seen> {
    const now = await this.#files.look(this.path).catch((error: unknown) => {
      this.isAway('')
      throw new FoldersError('FOLDER_PAUSED', `${sentenceOf(error)}; is its disk connected?`)
    })
    if (now?.kind !== 'folder') {
      this.isAway('')
      throw new FoldersError('FOLDER_PAUSED', `'${this.path}' is not there; is its disk connected? ${undoing}`)
    }
    const { opening } = this.#memory
    if (!(await this.isSame('', opening, now)))
      throw new FoldersError(
        'FOLDER_PAUSED',
        `'${this.path}' is not the folder that was opened, and has none of its files; connect its disk, or close the folder and open it again to have all files written there. ${undoing}`,
      )
    if (opening?.device !== now.device || opening.mark !== now.mark)
      await this.#memory.write([{ opening: { device: now.device, mark: now.mark } }])
    return now
  }

  /**
   * False if a folder, which may be a disk's, is another one than it was, and has nothing of what was there. Disks get other
   * numbers when a machine starts, and a copy is as good.
   */
  async isSame(path: string, before: Pick<Seen, 'mark' | 'device'> | undefined, now: Seen): Promise<boolean> {
    const isWeak = now.mark !== '' && now.isMarkWeak === true
    if (before?.mark === now.mark && ((now.mark !== '' && !isWeak) || this.#sure.has(path))) return true
    this.#sure.delete(path)
    const looksSame = before?.mark === now.mark && before.device === now.device
    const hasKnown = await this.#hasKnown(path, { byName: isWeak, looksSame })
    if (!hasKnown && !(now.isMarkWeak && (await this.#hasRenamed(path)))) return false
    this.#sure.add(path)
    return true
  }

  /** True if it is gone, or an empty folder is in its place, though the disk on which it was is there. */
  async wasRemoved(): Promise<boolean> {
    const { opening } = this.#memory
    const now = await this.#files.look(this.path)
    if (now && (now.kind !== 'folder' || (await this.isSame('', opening, now)))) return false
    const above = await this.#files.look(dirname(this.path))
    if (!above || above.device !== opening?.device) return false
    return !now || (now.device === above.device && (await this.#files.list(this.path)).names.length === 0)
  }

  /** A folder, or the disk in its place, is not there now: another one may come. */
  isAway(path: string): void {
    this.#sure.delete(path)
  }

  /**
   * True if a file is there that was, or nothing is missing. Folders say little: many disks have some of the same names. With
   * `looksSame`, missing ones count only if files were known too; otherwise removing the last empty ones would pause it for good.
   */
  async #hasKnown(top: string, { byName, looksSame }: { byName: boolean; looksSame: boolean }): Promise<boolean> {
    const folders = [top]
    let [looked, missing] = [0, 0]
    for (let folder = folders.pop(); folder !== undefined; folder = folders.pop())
      for (const { path, seen, isMount } of this.#memory.in(folder)) {
        if (++looked > lookedFor) return false
        const now = await this.#files.look(this.at(path)).catch(() => undefined)
        // Another disk, which is checked by itself.
        if (isMount && now && byName) continue
        if (now?.kind === 'folder' && seen.kind === 'folder') folders.push(path)
        else if (now && seen.kind !== 'folder' && isAlike(seen, now)) return true
        else if (!(byName && now)) missing++
      }
    return missing === 0 || (looksSame && this.#hadOnlyFolders(top))
  }

  #hadOnlyFolders(top: string): boolean {
    const folders = [top]
    for (const folder of folders)
      for (const { path, seen, isMount } of this.#memory.in(folder))
        if (seen.kind !== 'folder' || isMount || folders.push(path) > lookedFor) return false
    return true
  }

  /** True if a known file is there after it, or a directory above it, was renamed in place. */
  async #hasRenamed(top: string): Promise<boolean> {
    const pairs = [{ folder: top, place: this.at(top) }]
    let looked = 0
    for (let pair = pairs.pop(); pair && looked < lookedFor; pair = pairs.pop()) {
      const { folder, place } = pair
      const known = this.#memory.in(folder).take(lookedFor).toArray()
      const names = (await this.#files.list(place).catch(() => ({ names: [] }))).names.slice(0, lookedFor)
      const found = await this.#files.lookAll(names.map((name) => join(place, name)))
      looked += 1 + names.length
      for (const [at, name] of names.entries()) {
        const now = found[at]
        if (!now || now instanceof Error) continue
        const namesake = known.find(({ path }) => nameOf(path) === name)
        for (const { path, seen } of namesake ? [namesake] : known) {
          if (seen.kind === 'folder' && now.kind === 'folder' && pairs.length < lookedFor)
            pairs.push({ folder: path, place: join(place, name) })
          // Times must be equal: among many raw photos of one size, some are a time zone apart by chance.
          else if (now.sizeBytes > 0 && now.sizeBytes === seen.sizeBytes && now.mtimeMs === seen.mtimeMs) return true
        }
      }
    }
    return false
  }
}

/** Memory cards give files other numbers each time, and a copy has others too. */
function isAlike(before: Seen, now: Seen): boolean {
  return (
    before.kind === now.kind &&
    before.sizeBytes === now.sizeBytes &&
    (before.mtimeMs === now.mtimeMs || isShifted(before.mtimeMs, now.mtimeMs))
  )
}
