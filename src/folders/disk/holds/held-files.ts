// Held files: paths that are neither shared nor overwritten nor removed until the user accepts or reverts them. A hold records
// what was at the path. It also ends when the user puts something else there, or when the folder comes to have the same.
import type { Turns } from '../../../base/turns.ts'
import { limits } from '../../../core/limits.ts'
import { FoldersError } from '../../errors.ts'
import type { Held, HoldReason, Item, Wanted } from '../../types.ts'
import type { Change, Memory } from '../index/file-index.ts'
import type { Hold } from '../index/rows.ts'
import type { Seen } from '../fs/user-files.ts'
import { groupsOf } from '../scan/walk.ts'

/** To hold a path, write `{ hold }` to the memory during a turn. */
export class HeldFiles {
  readonly #deps: { memory: Memory; turns: Turns }
  readonly #reasons = new Map<string, HoldReason>()
  readonly #counts = new Map<HoldReason, number>()

  constructor(deps: { memory: Memory; turns: Turns }) {
    this.#deps = deps
    for (const hold of deps.memory.holds()) this.#note(hold.path, hold)
    deps.memory.onWrite((change) => {
      if ('hold' in change) this.#note(change.hold.path, change.hold)
      else if ('released' in change) this.#note(change.released, undefined)
    })
  }

  has(path: string): boolean {
    return this.#reasons.has(path)
  }

  get(path: string): Hold | undefined {
    return this.has(path) ? this.#deps.memory.hold(path) : undefined
  }

  get paths(): string[] {
    return [...this.#reasons.keys()]
  }

  /** Undefined if nothing is held. */
  get shown(): Held | undefined {
    if (this.#reasons.size === 0) return undefined
    const first = this.#reasons.entries().take(limits.folderProblemsShown)
    return {
      files: this.#reasons.size,
      reasons: Array.from(this.#counts, ([reason, files]) => ({ reason, files })),
      paths: Array.from(first, ([path, reason]) => ({ path, reason })),
    }
  }

  /** Ends a hold if the folder now wants what is there. Throws FOLDER_PAUSED if the path stays held. */
  async admit(wanted: Wanted): Promise<void> {
    const { memory, turns } = this.#deps
    await turns.run(async () => {
      const { path, item, tag } = wanted
      const hold = this.get(path)
      if (!hold) return
      if (!isHeldContent(hold, item)) throw heldHere(path)
      const changes: Change[] = [{ released: path }]
      // The file is read again, because its blocks may be in no store.
      if (item && item.type !== 'folder')
        changes.push({ known: { path, tag, item, seen: { ...hold.seen!, changedMs: 0 }, isMount: false } })
      // A directory that the folder has only through its contents keeps its local mode, which is then shared.
      else if (item && tag?.startsWith('@'))
        changes.push({ known: { path, tag, item, seen: { ...hold.seen!, mode: item.mode }, isMount: false } })
      await memory.write(changes)
    })
  }

  /** Ends holds, so that the next look at these paths replaces the folder's current versions with what it finds. */
  async accept(paths: readonly string[]): Promise<void> {
    const { memory, turns } = this.#deps
    for (const some of groupsOf(paths, limits.folderEditsAtOnce))
      await turns.run(() => memory.write(some.flatMap((path) => this.#accepted(path))))
  }

  #accepted(path: string): Change[] {
    const { memory } = this.#deps
    const [hold, known, wanted] = [this.get(path), memory.get(path), memory.wanted(path)]
    if (!hold) return []
    const ended: Change[] = [{ released: path }, { done: path }]
    const { item, tag } = wanted ?? known ?? {}
    if (!item) return [...ended, { forget: path }]
    const before: Seen = known?.seen ?? hold.seen ?? { ...unseen, kind: item.type }
    const seen = wanted ? { ...before, ...unseen, kind: item.type } : { ...before, changedMs: 0 }
    return [...ended, { known: { path, tag, item, seen, isMount: known?.isMount ?? false } }]
  }

  #note(path: string, hold: Hold | undefined): void {
    const count = (reason: HoldReason | undefined, by: number): void => {
      if (reason === undefined) return
      this.#counts.set(reason, (this.#counts.get(reason) ?? 0) + by)
      if (this.#counts.get(reason) === 0) this.#counts.delete(reason)
    }
    count(this.#reasons.get(path), -1)
    count(hold?.reason, 1)
    if (hold) this.#reasons.set(path, hold.reason)
    else this.#reasons.delete(path)
  }
}

/** Matches no real file. */
export const unseen = { sizeBytes: 0, mode: 0, mtimeMs: 0, mark: '', changedMs: 0, device: 0 }

/** True if an item, or its absence, is known to be what was held. Pure. */
function isHeldContent({ seen, cid }: Hold, item: Item | undefined): boolean {
  if (!seen || !item) return !seen && !item
  return item.type === seen.kind && (item.type === 'folder' || item.cid.equals(cid))
}

/** True if a path that has been read again still has what was held, as after a remount or `chmod`. Pure. */
export function isStillHeld(hold: Hold, now: Seen | undefined, item: Item | undefined): boolean {
  const { seen, cid } = hold
  if (cid || !seen || !now || seen.kind === 'folder') return isHeldContent(hold, item)
  return seen.kind === now.kind && seen.sizeBytes === now.sizeBytes && seen.mtimeMs === now.mtimeMs
}

/** The paths that are one of `chosen` or below one; all of them without a choice. Pure. */
export function pathsWithin(paths: Iterable<string>, chosen: readonly string[] | undefined): string[] {
  const tops = new Set(chosen?.map((path) => path.normalize()))
  const isChosen = (path: string): boolean => {
    for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1))
      if (tops.has(path.slice(0, end))) return true
    return false
  }
  return Array.from(paths).filter((path) => !chosen || isChosen(path.normalize()))
}

export function heldHere(path: string): FoldersError {
  return new FoldersError('FOLDER_PAUSED', `'${path}' is held until 'potluck folder accept' or 'revert' is run there`)
}
