// Moves the ignored files of a directory that another machine has moved and replaced (map/replaced-directories.ts). The
// local directory stays at its path and then stands for the replacement. Each move is therefore tried only once: files
// found there later may belong to the replacement.
import type { Abortable } from '../../../base/abort.ts'
import { evictedBy } from '../../../content/files/system/placeholders.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import type { Wanted } from '../../types.ts'
import { isInaccessible, pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { DiskParts } from '../parts.ts'
import { splitTag } from '../unicode/twin-tags.ts'
import { isAsidePath } from './aside-places.ts'
import type { Parents } from './parents.ts'
import type { Placer } from './placer.ts'

interface Deps extends DiskParts {
  placer: Pick<Placer, 'place'>
  parents: Pick<Parents, 'need'>
}

interface Plan {
  /** The target and stat of each ignored entry, by its present path. */
  moves: Map<string, { target: string; now: FileStat }>
  /** The unshared directories that contain those entries, deepest first. */
  directories: string[]
}

export class ReplacedDirectories {
  readonly #deps: Deps
  /** Indexed directories for which another version has been queued. */
  readonly #due = new Set<string>()
  /**
   * The last version tags of directories whose removal was queued. One with ignored files stays as a leftover, without
   * a tag, and its path may be used again before those files have followed the move.
   */
  readonly #lastTags = new Map<string, string>()
  #hasReadQueue: boolean

  constructor(deps: Deps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#note(change.wanted)
      else if ('forget' in change) this.#lastTags.delete(change.forget)
      else if ('entry' in change && change.entry.tag !== undefined) this.#lastTags.delete(change.entry.path)
    })
    this.#hasReadQueue = deps.index.missing.others === 0
  }

  #note({ path, item }: Wanted): void {
    const entry = item && item.type !== 'folder' ? undefined : this.#deps.index.get(path)
    if (entry?.item.type !== 'folder') return
    if (item) this.#due.add(path)
    else if (entry.tag !== undefined) this.#lastTags.set(path, entry.tag)
  }

  /**
   * Moves the ignored files. Call it before queued directories are applied: that overwrites their old version tags, by
   * which their moves are found.
   */
  async follow(options: Abortable): Promise<void> {
    const { index, exclusions, inspector, placer } = this.#deps
    if (!this.#hasReadQueue) for (const wanted of index.queuedWrites()) this.#note(wanted)
    this.#hasReadQueue = true
    if (this.#due.size === 0) return
    const places = await this.#locate([...this.#due])
    // Reload the ignore rules, since one that names a directory may have been updated along with its move.
    if (places.size > 0) await exclusions.read(options)
    const inspected = await inspector.at([...places.keys()])
    this.#due.clear()
    const [plan, versions]: [Plan, Wanted[]] = [{ moves: new Map(), directories: [] }, []]
    for (const each of inspected) {
      const wanted = index.wanted(each.path)
      if (isInaccessible(each) || wanted?.item?.type !== 'folder') continue
      if (!each.now || each.now.fingerprint !== each.entry?.stat.fingerprint) continue
      await this.#addTo(plan, each.path, places.get(each.path)!)
      versions.push(wanted)
    }
    if (plan.moves.size === 0) return
    // First record every file as left behind, so that it remains ignored if a crash prevents its move.
    const planned = Array.from(plan.moves, ([path, { target, now }]) => ({
      path,
      origin: target,
      isFolder: now.kind === 'folder',
    }))
    await exclusions.keepLeftBehind(planned)
    // Record the directories' new versions before moving, so that the moves are never tried twice, even after a crash.
    // If two directories were swapped, a second attempt would move their files back.
    const recorded = await Promise.allSettled(versions.map((wanted) => placer.place(wanted)))
    if (recorded.every(({ status }) => status === 'fulfilled')) await this.#carryOut(plan)
    this.#deps.leftovers.noteLeftBehind(plan.moves.keys())
    const moved = planned.filter(({ path }) => !plan.moves.has(path))
    const refilled = new Set(moved.map(({ origin }) => origin))
    await exclusions.releaseVacated(moved.map(({ path }) => path).filter((path) => !refilled.has(path)))
  }

  async #locate(paths: readonly string[]): Promise<Map<string, string>> {
    const { index, state, spellings } = this.#deps
    const stored = paths.flatMap((local) => {
      const tag = index.get(local)?.tag ?? this.#lastTags.get(local)
      return tag === undefined ? [] : [{ local, ...splitTag(local, tag)[0]! }]
    })
    const places = await state.locateReplaced?.(stored)
    return new Map(
      stored.flatMap(({ local, path }) => (places?.has(path) ? [[local, spellings.local(places.get(path)!)]] : [])),
    )
  }

  /** Plans the moves of the ignored entries of `from`; true if it has any. */
  async #addTo(plan: Plan, from: string, to: string): Promise<boolean> {
    const { index, inspector, exclusions } = this.#deps
    const { names } = await inspector.list(from).catch(() => ({ names: [] }))
    const paths = names
      .map((name) => pathIn(from, name))
      .filter((path) => !index.get(path) && !isTemporary(path) && !isAsidePath(path) && !evictedBy(path))
    const { size } = plan.moves
    for (const each of await inspector.at(paths)) {
      if (isInaccessible(each) || !each.now || each.isMount) continue
      const { path, now } = each
      const target = to + path.slice(from.length)
      if (exclusions.ignores(path, now.kind === 'folder')) plan.moves.set(path, { target, now })
      else if (now.kind === 'folder' && (await this.#addTo(plan, path, target))) plan.directories.push(path)
    }
    return plan.moves.size > size
  }

  /** Makes the planned moves, and removes emptied directories. Only the moves that failed remain in `moves`. */
  async #carryOut({ moves, directories }: Plan): Promise<void> {
    const { files, index, root } = this.#deps
    const tried = new Set<string>()
    const attempt = async (path: string): Promise<void> => {
      if (tried.has(path) || !moves.has(path)) return
      tried.add(path)
      // In a chain of renames, the target has to be vacated first.
      await attempt(moves.get(path)!.target)
      for (const moved of await this.#move(path, moves).catch(() => [])) moves.delete(moved)
    }
    for (const path of moves.keys()) await attempt(path)
    for (const path of directories) if (!index.get(path)) await files.removeFolder(root.at(path)).catch(() => false)
  }

  /** Moves one ignored entry. Returns the old paths of what was moved: none, one, or two if entries were swapped. */
  async #move(path: string, moves: Plan['moves']): Promise<string[]> {
    const { files, root, exclusions, leftovers, parents } = this.#deps
    const move = moves.get(path)
    if (!move || !exclusions.ignores(move.target, move.now.kind === 'folder')) return []
    const { target, now } = move
    const back = moves.get(move.target)
    if (back?.target !== path)
      return (await leftovers.move(path, target, now, (one) => parents.need(one))) ? [path] : []
    const mayExchange =
      exclusions.ignores(path, back.now.kind === 'folder') &&
      (await leftovers.mayMove(path, target, now)) &&
      (await leftovers.mayMove(target, path, back.now))
    return mayExchange && (await files.exchange(root.at(path), root.at(target))) ? [path, target] : []
  }
}
