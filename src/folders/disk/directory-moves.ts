// Follows another machine's rename of a directory with one `rename` call, so that its files never leave the folder, and programs keep
// their working directories. The match only decides what is saved: the writer afterwards corrects whatever differs,
// as it does for a directory that is not moved here.

import { platform } from '../../base/platform.ts'
import { keyOfBlock } from '../../core/block.ts'
import { requirePath } from '../../files/write/names.ts'
import { isSameItem } from './decide.ts'
import { type Change, folderOf, type Known } from './known.ts'
import { diskLimits } from './limits.ts'
import { isHidden } from './looking.ts'
import type { Parents } from './parents.ts'
import type { Shared } from './parts.ts'
import type { DirectoryMove } from './rows.ts'
import { storedNothing } from './storage.ts'

export interface DirectoryMovesDeps extends Shared {
  /** A directory has been moved, and that could not be recorded. Nothing may be scanned before `finish` succeeds. */
  onUnrecorded: () => void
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
    for (const { path: from } of mode === 'both' ? memory.allGoing() : []) {
      if (memory.get(from)?.item.type !== 'folder' || isGoing(folderOf(from))) continue
      for (const { path, item } of this.#below(from)
        .filter(({ item }) => item.type !== 'folder')
        .take(diskLimits.moveSamples)) {
        const key = item.type === 'folder' ? '' : keyOfBlock(item.cid)
        samples.set(key, [...(samples.get(key) ?? []), { from, end: path.slice(from.length) }])
      }
    }
    const found = new Map<string, string>()
    for (const { path, item } of samples.size > 0 ? memory.allComing() : [])
      for (const { from, end } of (item && item.type !== 'folder' && samples.get(keyOfBlock(item.cid))) || []) {
        const to = path.slice(0, -end.length)
        if (path.endsWith(end) && !found.has(from) && !memory.get(to)) found.set(from, to)
      }
    return Array.from(found, ([from, to]) => ({ from, to }))
  }

  #carryOut(move: DirectoryMove, isUnderWay: (path: string) => boolean): Promise<void> {
    const { files, memory, root, turns } = this.#deps
    return turns.run(async () => {
      if (!(await this.#isSafe(move, isUnderWay).catch(() => false))) return
      // Without it, a crash would make the move look like the user's own.
      await memory.write([{ moving: move }])
      await files.rename(root.at(move.from), root.at(move.to)).catch(() => {})
      await this.finish()
    })
  }

  /** Records an intended move if it has happened. Call it during a turn, and after a start before any scan. */
  async finish(): Promise<void> {
    const { files, memory, root, storage, damage } = this.#deps
    const { from, to } = memory.moving ?? {}
    if (from === undefined || to === undefined) return
    const [top, now] = [memory.get(from), await files.look(root.at(to)).catch(() => undefined)]
    if (!top || now?.kind !== 'folder' || now.mark !== top.seen.mark) return await memory.write([{ moving: undefined }])
    for (const parent of new Set([from, to].map(folderOf))) await files.sync(root.at(parent))
    const all = [top, ...this.#below(from)]
    const moved = all.map((known) => ({ ...known, path: to + known.path.slice(from.length) }))
    await storage.record([
      ...all.map(({ path }) => storedNothing(root.at(path))),
      ...moved.map(({ path, item, seen }) => storage.at(path, item, seen)),
    ])
    await memory.write([
      ...all.flatMap(({ path }): Change[] => [{ forget: path }, { done: path }]),
      ...moved.flatMap((known) => this.#arrived(known)),
      damage.written(new Set(moved.map(({ path }) => folderOf(path)))),
      { moving: undefined },
    ])
  }

  /** One that keeps its old tag is replaced or removed in its turn. A local edit of it becomes a conflict. */
  #arrived(known: Known): Change[] {
    const { path } = known
    const wanted = this.#deps.memory.wanted(path)
    if (!wanted?.item) return [{ known }, { wanted: { path, item: undefined, tag: undefined } }]
    if (!isSameItem(known.item, wanted.item)) return [{ known }]
    return [{ known: { ...known, tag: wanted.tag, item: wanted.item } }, { done: path, was: wanted }]
  }

  async #isSafe({ from, to }: DirectoryMove, isUnderWay: (path: string) => boolean): Promise<boolean> {
    const { files, root, memory, looking, held, readOnly, leftOut } = this.#deps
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
    const all = [known, ...this.#below(from).take(diskLimits.originsKept)]
    let alike = 0
    for (const { path, item, isMount, tag, losses } of all) {
      const [old, next] = [memory.wanted(path), to + path.slice(from.length)]
      const isGoing = old ? !old.item : tag === undefined
      if (!isGoing || isMount || losses?.includes('journal') || isUnderWay(path) || isUnderWay(next)) return false
      const wanted = memory.wanted(next)?.item
      if (wanted && isSameItem(item, wanted)) alike++
    }
    const directories = all.filter(({ item }) => item.type === 'folder').map(({ path }) => path)
    if (all.length > diskLimits.originsKept || 2 * alike < all.length) return false
    // SQLite would go on making its journals at the old path.
    const used = await files.inUse(all.flatMap(({ path, item }) => (item.type === 'file' ? root.at(path) : [])))
    return used.size === 0 && (await this.#keepsRules(directories, { from, to }))
  }

  /** False if a rule applies under only one of the two names: an ignored file would be shared, or a shared one hidden. */
  async #keepsRules(directories: string[], { from, to }: DirectoryMove): Promise<boolean> {
    const { files, root, memory, leftOut } = this.#deps
    const mounts = await files.mountPoints()
    for (const directory of directories) {
      const { names, misnamed } = await files.list(root.at(directory))
      if (misnamed.length > 0) return false
      for (const path of names.map((name) => `${directory}/${name}`)) {
        const known = memory.get(path)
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
