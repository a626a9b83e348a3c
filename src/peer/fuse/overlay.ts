// The tree that a mount shows. A path that is open, in use or changed on this machine has a place in memory (`Place` in
// inode.ts). All other paths are looked up in the local files and the folder (layers.ts).

import { handledElsewhere } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { withAncestors } from '../../folders/map/moved-directories.ts'
import { contentOf, type Inode, inodeOf, isBeingWritten, newInode, type Place, setInode } from './inode.ts'
import type { Layers } from './layers.ts'
import { mountLimits } from './limits.ts'
import { childOf, nameOf, parentOf } from './paths.ts'
import type { Attributes, Entry } from './protocol.ts'

type LocalAttributes = Pick<Inode, 'mode' | 'atimeMs' | 'mtimeMs' | 'ctimeMs'>

interface Remembered {
  /** The version of the path when its place was dropped; null if the folder had none. */
  tag: string | null
  changedMs: number
  attributes: LocalAttributes
}

export class Overlay {
  /** The places that differ from the folder. */
  readonly changed = new Set<Place>()
  /**
   * The end of this mount's last commit; infinite during one. Changes up to this time count as the mount's own, so they
   * do not invalidate `#rememberedAttributes`.
   */
  ownUntilMs = 0
  readonly #layers: Layers
  readonly #places = new Map<string, Place>()
  /** For each directory, its children that have a place, or a descendant with a place. */
  readonly #childrenInUse = new Map<string, Set<string>>()
  /**
   * The mode and times that each path had when its place was dropped. They override the folder's values, because
   * otherwise sharing a file would change its times, which `tar` and `git` see as an edit.
   */
  readonly #rememberedAttributes = new Lru<string, Remembered>(mountLimits.pathsRemembered)
  #commitCount = 0
  /** Set while local files are being moved. */
  #moving: Promise<unknown> | undefined

  constructor(layers: Layers) {
    this.#layers = layers
  }

  /** Invalidates cached and pending lookups, which may predate the commit. Call it before dropping committed places. */
  noteCommit(): void {
    this.#commitCount++
    this.#layers.clear()
  }

  /** Runs `move`, which moves local files to `targets`. Lookups wait meanwhile, so that none sees half a swap. */
  async whileMoving(targets: ReadonlySet<string>, move: () => Promise<void>): Promise<void> {
    const moved = move().finally(() => {
      for (const [path] of this.#rememberedAttributes) {
        const isAffected = !withAncestors([path]).isDisjointFrom(targets)
        if (isAffected) this.#rememberedAttributes.delete(path)
      }
      this.#moving = undefined
      this.noteCommit()
    })

    this.#moving = moved.catch(handledElsewhere)
    await moved
  }

  /** Undefined unless the path is open, in use or changed. */
  placeAt(path: string): Place | undefined {
    return this.#places.get(path)
  }

  /** True if there is a place at or below the path. */
  isInUse(path: string): boolean {
    return this.#places.has(path) || this.#childrenInUse.has(path)
  }

  inodes(): Inode[] {
    return [...this.#places.values()].flatMap(({ inode }) => inode ?? [])
  }

  /** Returns the inode at a path, which the caller must not modify. To modify an inode, use `hold`. */
  find(path: string): Inode | Promise<Inode | undefined> {
    // Answer without a promise if the entry is known without asking the peer.
    const listed = this.#places.has(path) ? undefined : this.#layers.listed(path)
    if (listed) return this.#inodeOf(path, listed)!

    return this.#withEntry(path, (place, entry) => (place ? place.inode : this.#inodeOf(path, entry)))
  }

  /** Returns the place for a path. Changes of the folder do not affect it until `holds` is disposed of. */
  hold(path: string, holds: DisposableStack): Promise<Place> {
    return this.#withEntry(path, (existingPlace, entry) => {
      const inode = existingPlace ? undefined : this.#inodeOf(path, entry)
      if (inode?.type === 'file' && entry?.local)
        inode.content.extents = this.#layers.extentsOf(path, entry.local.sizeBytes)

      // An entry has an empty tag if the folder has no version of it. A place uses null for that.
      const before = entry?.tag || null
      const place = existingPlace ?? this.add(path, before, inode)
      place.holds++
      return holds.adopt(place, () => {
        place.holds--
        this.settle(place)
      })
    })
  }

  async list(path: string): Promise<Map<string, Attributes>> {
    const commitCountBefore = this.#commitCount
    const listing = new Map<string, Attributes>(await this.#layers.list(path))
    if (this.#moving) await this.#moving
    if (commitCountBefore !== this.#commitCount) return await this.list(path)

    for (const child of this.#childrenInUse.get(path) ?? []) {
      const place = this.#places.get(child)
      const name = nameOf(child)

      let shown: Attributes | undefined
      if (place && this.changed.has(place)) shown = place.inode
      else shown = listing.get(name) ?? this.#inodeOf(child)

      if (shown) listing.set(name, shown)
      else listing.delete(name)
    }

    return listing
  }

  add(path: string, before: string | null, inode: Inode | undefined): Place {
    const place: Place = { path, before, inode: undefined, changes: 0, holds: 0 }
    setInode(place, inode)
    this.#places.set(path, place)

    // Register the path and its ancestors with their parents, up to the first that is registered already.
    for (let ancestor = path; ancestor !== ''; ancestor = parentOf(ancestor)) {
      const siblings = this.#childrenInUse.get(parentOf(ancestor)) ?? new Set<string>()
      if (siblings.has(ancestor)) break
      this.#childrenInUse.set(parentOf(ancestor), siblings.add(ancestor))
    }

    return place
  }

  /** Updates `changed`, and drops the place if nothing needs it. Call it after any change of a place. */
  settle(place: Place): void {
    const { path, inode } = place
    const isChanged = place.changes > 0 || place.isPinned || isBeingWritten(inode)
    if (isChanged) this.changed.add(place)
    else this.changed.delete(place)
    if (isChanged || place.holds > 0 || inode?.handles) return

    if (inode?.isTouched) {
      const { mode, atimeMs, mtimeMs, ctimeMs, changedMs } = inode
      this.#rememberedAttributes.set(path, {
        tag: place.before,
        changedMs,
        attributes: { mode, atimeMs, mtimeMs, ctimeMs },
      })
    }
    this.drop(place)
  }

  /** Discards the changes of a place, so that the path shows its earlier entry again. */
  revert(place: Place): void {
    place.changes = 0
    this.changed.delete(place)
    this.#rememberedAttributes.delete(place.path)
    this.drop(place)
  }

  drop(place: Place): void {
    if (this.#places.get(place.path) !== place) return

    setInode(place, undefined)
    this.#places.delete(place.path)

    // Unregister the path and those of its ancestors that nothing else uses.
    for (let ancestor = place.path; ancestor !== '' && !this.isInUse(ancestor); ancestor = parentOf(ancestor)) {
      const siblings = this.#childrenInUse.get(parentOf(ancestor))!
      const wasListed = siblings.delete(ancestor)
      if (wasListed && siblings.size === 0) this.#childrenInUse.delete(parentOf(ancestor))
    }
  }

  /** Yields `path` and all its descendants, parents first. */
  async *walk(path: string): AsyncGenerator<string> {
    yield path
    for (const [name, { type }] of await this.list(path)) {
      if (type === 'folder') yield* this.walk(childOf(path, name))
      else yield childOf(path, name)
    }
  }

  /** Calls `use` with a path's place and entry. Repeats the lookup if a commit has made its result outdated. */
  async #withEntry<T>(path: string, use: (place: Place | undefined, entry: Entry | undefined) => T): Promise<T> {
    const commitCountBefore = this.#commitCount
    const entry = this.#places.has(path) ? undefined : await this.#layers.lookup(path)
    if (this.#moving) await this.#moving

    if (commitCountBefore !== this.#commitCount) return await this.#withEntry(path, use)
    return use(this.#places.get(path), entry)
  }

  #inodeOf(path: string, entry?: Entry): Inode | undefined {
    // Keep showing a directory that another machine has deleted while it contains files that are changed here.
    if (!entry) return this.#hasChangesBelow(path) ? newInode(plainDirectory, contentOf(undefined)) : undefined

    const inode = inodeOf(path, entry)
    const remembered = this.#rememberedAttributes.get(path)
    if (!remembered) return inode

    // The remembered attributes apply as long as nobody else has changed the entry.
    const isSameVersion = (remembered.tag ?? '') === entry.tag
    const lastOwnChangeMs = Math.max(remembered.changedMs, this.ownUntilMs)
    if (isSameVersion && entry.changedMs <= lastOwnChangeMs) return Object.assign(inode, remembered.attributes)

    this.#rememberedAttributes.delete(path)
    return inode
  }

  #hasChangesBelow(path: string): boolean {
    for (const child of this.#childrenInUse.get(path) ?? []) {
      const place = this.#places.get(child)
      if ((place?.inode && this.changed.has(place)) || this.#hasChangesBelow(child)) return true
    }
    return false
  }
}

const plainDirectory: Attributes = { type: 'folder', mode: 0o755, mtimeMs: 0 }
