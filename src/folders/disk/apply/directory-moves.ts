// Follows another machine's rename of a directory with one `rename` call, so that its files never leave the folder, and programs keep
// their working directories. The match only decides what is saved: the writer afterwards corrects whatever differs,
// as it does for a directory that is not moved here.

import { platform } from '../../../base/platform.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { requirePath } from '../../../content/files/write/names.ts'
import type { Wanted } from '../../types.ts'
import { isSameItem } from '../decide.ts'
import { type Change, folderOf, type Known } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isHidden } from '../fs/inspector.ts'
import type { Parents } from './parents.ts'
import type { Shared } from '../parts.ts'
import type { DirectoryMove } from '../index/rows.ts'
import { storedNothing } from '../storage.ts'

export interface DirectoryMovesDeps extends Shared {
  /** A directory has been moved, and that could not be recorded. Nothing may be scanned before `finish` succeeds. */
  onUnrecorded: () => void
}

/** What a moved directory has at one path, and what is still to be done there and at its new path. */
interface Entry {
  known: Known
  newPath: string
  going: Wanted | undefined
  coming: Wanted | undefined
}

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`)

export class DirectoryMoves {
  readonly #deps: DirectoryMovesDeps
  #hasNewRemovals = true

  constructor(deps: DirectoryMovesDeps) {
    this.#deps = deps
    deps.memory.onWrite((change) => {
      if ('wanted' in change) this.#hasNewRemovals ||= !change.wanted.item
    })
  }

  /** Makes the moves that are safe. Throws if a directory was moved and that was not recorded. */
  async follow(parents: Pick<Parents, 'need'>, isUnderWay: (path: string) => boolean): Promise<void> {
    if (!this.#hasNewRemovals) return
    this.#hasNewRemovals = false
    for (const move of this.#find()) {
      await parents.need(folderOf(move.to)).catch(() => {})
      await this.#carryOut(move, isUnderWay).catch((error: unknown) => {
        this.#deps.onUnrecorded()
        throw error
      })
    }
  }

  /** The directories that are to go, and some of whose files are to come at the same places below another path. */
  #find(): DirectoryMove[] {
    const { memory, mode } = this.#deps
    const isGoing = (path: string): boolean =>
      path !== '' && memory.wanted(path) !== undefined && !memory.wanted(path)!.item
    const samples = new Map<string, { from: string; end: string }[]>()
    let parent = { path: '', isGoing: false }
    for (const { path: from } of mode === 'both' ? memory.allGoing() : []) {
      if (parent.path !== folderOf(from)) parent = { path: folderOf(from), isGoing: isGoing(folderOf(from)) }
      if (parent.isGoing || memory.get(from)?.item.type !== 'folder') continue
      for (const { path, item } of this.#below(from)
        .filter(({ item }) => item.type !== 'folder')
        .take(diskLimits.moveSamples)) {
        const key = item.type === 'folder' ? '' : keyOfBlock(item.cid)
        samples.set(key, [...(samples.get(key) ?? []), { from, end: path.slice(from.length) }])
      }
    }
    const found = new Map<string, string>()
    const sources = new Set(samples.values().flatMap((some) => some.map(({ from }) => from)))
    for (const { path, item } of samples.size > 0 ? memory.allComing() : []) {
      if (found.size === sources.size) break
      for (const { from, end } of (item && item.type !== 'folder' && samples.get(keyOfBlock(item.cid))) || []) {
        const to = path.slice(0, -end.length)
        if (path.endsWith(end) && !found.has(from) && !memory.get(to)) found.set(from, to)
      }
    }
    return Array.from(found, ([from, to]) => ({ from, to }))
  }

  #carryOut(move: DirectoryMove, isUnderWay: (path: string) => boolean): Promise<void> {
    const { files, memory, root, turns } = this.#deps
    return turns.run(async () => {
      const entries = this.#entriesOf(move)
        .take(diskLimits.originsKept + 1)
        .toArray()
      if (!(await this.#isSafe(move, entries, isUnderWay).catch(() => false))) return
      // Without it, a crash would make the move look like the user's own.
      await memory.write([{ moving: move }])
      await files.rename(root.at(move.from), root.at(move.to)).catch(() => {})
      await this.finish(entries)
    })
  }

  /** Records an intended move if it has happened. Call it during a turn, and after a start before any scan. */
  async finish(read?: readonly Entry[]): Promise<void> {
    const { files, memory, root, storage, damage } = this.#deps
    const { from, to } = memory.moving ?? {}
    if (from === undefined || to === undefined) return
    const [top, now] = [memory.get(from), await files.look(root.at(to)).catch(() => undefined)]
    if (!top || now?.kind !== 'folder' || now.mark !== top.seen.mark) return await memory.write([{ moving: undefined }])
    for (const parent of new Set([from, to].map(folderOf))) await files.sync(root.at(parent))
    const entries = read ?? [...this.#entriesOf({ from, to })]
    await storage.record([
      ...entries.map(({ known }) => storedNothing(root.at(known.path))),
      ...entries.map(({ newPath, known }) => storage.at(newPath, known.item, known.seen)),
    ])
    await memory.write([
      ...entries.flatMap(({ known: { path }, going }) => [
        { forget: path },
        { done: path, ...(going && { was: going }) },
      ]),
      ...entries.flatMap(arrived),
      damage.written(new Set(entries.map(({ newPath }) => folderOf(newPath)))),
      { moving: undefined },
    ])
  }

  /** They are valid until the turn ends. */
  *#entriesOf({ from, to }: DirectoryMove): Generator<Entry> {
    const { memory } = this.#deps
    const entryOf = (known: Known): Entry => {
      const newPath = to + known.path.slice(from.length)
      return { known, newPath, going: memory.wanted(known.path), coming: memory.wanted(newPath) }
    }
    const top = memory.get(from)
    if (top) yield entryOf(top)
    yield* this.#below(from).map(entryOf)
  }

  async #isSafe(
    { from, to }: DirectoryMove,
    entries: readonly Entry[],
    isUnderWay: (path: string) => boolean,
  ): Promise<boolean> {
    const { files, root, looking, held, readOnly, leftOut } = this.#deps
    requirePath(to, platform.name)
    const isWhole = (path: string): boolean => leftOut.selected.relation(path) === 'selected'
    const isSpecial = [...held.paths, ...readOnly.paths].some((path) => isWithin(path, from) || isWithin(path, to))
    if (isSpecial || !isWhole(from) || !isWhole(to) || isWithin(to, from)) return false
    const [source, target] = await looking.at([from, to])
    if (isHidden(source!) || isHidden(target!) || target!.now || target!.known || target!.isTaken || !target!.parent)
      return false
    const { known, now, volume, isMount } = source!
    // The mark is how a start tells whether the move has happened.
    if (!known || now?.mark !== known.seen.mark || now.isMarkWeak || isMount || volume.remote) return false
    const all = entries.map(({ known }) => known)
    let alike = 0
    for (const { known, newPath, going, coming } of entries) {
      const { path, item, isMount, tag, losses } = known
      const isGoing = going ? !going.item : tag === undefined
      if (!isGoing || isMount || losses?.includes('journal') || isUnderWay(path) || isUnderWay(newPath)) return false
      if (coming?.item && isSameItem(item, coming.item)) alike++
    }
    if (all.length > diskLimits.originsKept || 2 * alike < all.length) return false
    // SQLite would go on making its journals at the old path.
    const used = await files.inUse(all.flatMap(({ path, item }) => (item.type === 'file' ? root.at(path) : [])))
    return used.size === 0 && (await this.#keepsRules(all, { from, to }))
  }

  /** False if a rule applies under only one of the two names: an ignored file would be shared, or a shared one hidden. */
  async #keepsRules(all: readonly Known[], { from, to }: DirectoryMove): Promise<boolean> {
    const { files, root, leftOut } = this.#deps
    const byPath = new Map(all.map((known) => [known.path, known]))
    const directories = all.filter(({ item }) => item.type === 'folder').map(({ path }) => path)
    const mounts = await files.mountPoints()
    for (const directory of directories) {
      const { names, misnamed } = await files.list(root.at(directory))
      if (misnamed.length > 0) return false
      for (const path of names.map((name) => `${directory}/${name}`)) {
        const known = byPath.get(path)
        const isFolder = (known?.seen ?? (await files.look(root.at(path))))?.kind === 'folder'
        const isLeftOut = leftOut.has(path, isFolder)
        if (isLeftOut !== leftOut.has(to + path.slice(from.length), isFolder) || mounts.has(root.at(path))) return false
        if (isFolder && !known && !isLeftOut) directories.push(path)
      }
    }
    return true
  }

  *#below(directory: string): Generator<Known> {
    const waiting = [directory]
    for (const path of waiting)
      for (const known of this.#deps.memory.in(path)) {
        yield known
        if (known.item.type === 'folder') waiting.push(known.path)
      }
  }
}

/** One that keeps its old tag is replaced or removed in its turn. A local edit of it becomes a conflict. */
function arrived({ known: before, newPath: path, coming }: Entry): Change[] {
  const known = { ...before, path }
  if (!coming?.item) return [{ known }, { wanted: { path, item: undefined, tag: undefined } }]
  if (!isSameItem(known.item, coming.item)) return [{ known }]
  return [{ known: { ...known, tag: coming.tag, item: coming.item } }, { done: path, was: coming }]
}
