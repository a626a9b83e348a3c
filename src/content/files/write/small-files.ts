// Small files, gathered in memory, then written under temporary names, made durable and brought to their places together, while the
// next ones are gathered. To do that with each by itself takes longer than all the rest.
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import { Lanes } from '../lanes.ts'
import { remove } from '../system/disk.ts'
import { moveAll, type SmallFile, writeAll } from '../system/many-files.ts'
import { syncTogether } from '../system/sync-together.ts'
import type { Place } from './placed.ts'
import { writeWhole } from './temporary.ts'

export interface Gathered extends SmallFile {
  /** Brings it from its temporary path to its own. Called where something may be in the way, or for one of a few. */
  place: (temporary: string, path: string) => Promise<void>
  /** Is told when it lies at its path; and how, unless `place` brought it there. */
  onPlaced?: (place: Place | undefined) => void
}

export interface SmallFilesDeps {
  random: Random
  /** Whatever file is at a path may be replaced. */
  replaces: boolean
}

/** For fewer it is not worth it to ask another thread. */
const manyFiles = 16

export class SmallFiles {
  readonly #deps: SmallFilesDeps
  #waiting: Gathered[] = []
  #waitingBytes = 0
  /** Two at most: one waits for the disk while the next is written. */
  readonly #placing = new Set<Promise<void>>()
  #failure: { error: unknown } | undefined

  constructor(deps: SmallFilesDeps) {
    this.#deps = deps
  }

  /** Takes a file, which is at its path after the next `place`. Throws what that throws for files before it. */
  async write(file: Gathered): Promise<void> {
    while (this.#isFull && !this.#failure)
      if (this.#placing.size < 2) this.#begin()
      else await Promise.race(this.#placing)
    this.#throwFailure()
    this.#waiting.push(file)
    this.#waitingBytes += file.bytes.byteLength
  }

  /** Resolves when all files are durable and at their places. Throws DISK_FULL, PERMISSION, TARGET_EXISTS; the others stay. */
  async place(): Promise<void> {
    this.#begin()
    await Promise.all(this.#placing)
    this.#throwFailure()
  }

  get #isFull(): boolean {
    return this.#waiting.length >= limits.filesPlacedTogether || this.#waitingBytes >= limits.bytesPlacedTogether
  }

  #begin(): void {
    const placing = placeAll(this.#deps, this.#waiting)
      .catch((error) => {
        this.#failure ??= { error }
      })
      .finally(() => this.#placing.delete(placing))
    this.#placing.add(placing)
    this.#waiting = []
    this.#waitingBytes = 0
  }

  #throwFailure(): void {
    if (this.#failure) throw this.#failure.error
  }
}

async function placeAll(deps: SmallFilesDeps, files: Gathered[]): Promise<void> {
  // What fails there for any reason, as with too many open files, is done by itself, which says what is wrong.
  const left = files.length < manyFiles ? files : await placeTogether(deps, files)
  const failures: unknown[] = []
  await using lanes = new Lanes(limits.filesInFlightMax, {})
  for (const { path, bytes, onPlaced, ...options } of left)
    await lanes.start(() =>
      writeWhole(deps, path, [bytes], options).then(
        () => onPlaced?.(undefined),
        (error) => {
          failures.push(error)
        },
      ),
    )
  await lanes.idle()
  if (failures.length > 0) throw failures[0]
}

/** Gives those that are not at their places. */
async function placeTogether(deps: SmallFilesDeps, files: Gathered[]): Promise<Gathered[]> {
  const left: Gathered[] = []
  await writeAll(deps, files, async (written) => {
    const here = files.flatMap((file, at) => {
      const from = written[at]
      if (typeof from === 'string') return [{ file, from }]
      left.push(file)
      return []
    })
    const moves = here.map(({ file, from }) => ({ from, to: file.path }))
    const syncing = syncTogether(moves.map(({ from, to }) => ({ at: from, path: to })))
    const moved = await syncing.then(() => moveAll(moves, deps)).catch(() => [])
    for (const [at, { file, from }] of here.entries()) {
      const now = moved[at]
      if (now && !(now instanceof Error)) file.onPlaced?.(now)
      else {
        await remove(from).catch(() => {})
        left.push(file)
      }
    }
  })
  return left
}
