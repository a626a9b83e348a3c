// A denied directory of a folder stays denied when it or a parent is renamed. Its place has a mark, like the item of a
// link, and each machine follows that through the folder's history before it gives out a version of the folder.
import { type MapView, markOf, whereaboutsOf } from '../../../folders/map/item-marks.ts'
import { namesBetween, type Place, pathsOfPlace } from './places.ts'
import type { DatedEntry } from './record.ts'
import type { DenyRules } from './rules.ts'

export type FolderPlace = Omit<Place, 'names'>

interface MovesDeps {
  rules: DenyRules
  save: () => Promise<void>
}

export class MovedPlaces {
  readonly #deps: MovesDeps
  /** The map in which each entry was last looked for. That takes a search, which visitors must not repeat at will. */
  readonly #searched = new WeakMap<DatedEntry, string>()

  constructor(deps: MovesDeps) {
    this.#deps = deps
  }

  /** False if `follow` would have nothing to do in this version of a folder. */
  isDue(folder: FolderPlace, top: MapView['top']): boolean {
    return this.#dueIn(folder, top).length > 0
  }

  /** Resolves when the rules deny the paths that the folder's denied directories have in this version. */
  async follow(folder: FolderPlace, { nodes, top }: Pick<MapView, 'nodes' | 'top'>): Promise<void> {
    const { rules, save } = this.#deps
    // A link shows what is in a trash, and other machines may ignore less.
    const view: MapView = { nodes, top, ignores: () => false, showsDiscarded: true }

    for (const [id, dated] of this.#dueIn(folder, top)) {
      const last = dated.moves?.item ?? (dated.entry.kind === 'place' ? dated.entry.item : undefined)
      if (!last) continue

      const { isPresent, path } = await whereaboutsOf(view, last.path, last.mark, dated.sinceMs)
      const mark = isPresent ? await markOf(view, path) : undefined
      if (mark && (path !== last.path || mark.dot !== last.mark.dot)) {
        rules.noteMove(id, { path, mark })
        await save()
      }
      this.#searched.set(dated, `${top?.names}`)
    }
  }

  #dueIn(folder: FolderPlace, top: MapView['top']): [id: string, DatedEntry][] {
    const { markedPlaces } = this.#deps.rules
    if (!top || markedPlaces.size === 0) return []

    const version = `${top.names}`
    const folderPaths = pathsOfPlace({ ...folder, names: [] })
    const isDue = (dated: DatedEntry): boolean =>
      this.#searched.get(dated) !== version &&
      dated.entry.kind === 'place' &&
      namesBetween(folderPaths, pathsOfPlace(dated.entry)) !== undefined

    return [...markedPlaces].filter(([, dated]) => isDue(dated))
  }
}
