// A minimal shared state for tests of a disk: a map from paths to items, changed locally and remotely. Concurrent writes are kept side
// by side. It records all content that was ever reported.
import type { CID } from 'multiformats/cid'
import type { BlockReader, DagOptions } from '../../../src/core/ports.ts'
import type { Changes, Edit, EditOptions, FolderState, Item, Wanted } from '../../../src/folders/types.ts'
import type { MemoryBlocks } from '../../twins/memory-blocks.ts'

interface Live {
  item: Item
  tag: string
}

export class PlainState implements FolderState {
  #live = new Map<string, Live>()
  #roots: ReadonlyMap<string, Live>[] = [new Map()]
  #done = 0
  #isUnsure = false
  #tags = 0
  /** What the disk has told since then may be the same as before, and another thing on the disk. */
  readonly #edited = new Set<string>()
  readonly #listeners = new Set<() => void>()
  /** Content that has been in the folder, by CID. */
  readonly told = new Set<string>()
  /** Blocks that others have. */
  readonly elsewhere: MemoryBlocks
  readonly reader: BlockReader
  readonly #here: (cid: CID) => Promise<void>
  /** Content that this disk has replaced or deleted. */
  readonly ended = new Set<string>()
  isSafeNow = false
  /** Called before and after each change of this disk: where a process may end. */
  gate: () => Promise<void> = async () => {}

  constructor(deps: { elsewhere: MemoryBlocks; reader: BlockReader; fetchDag: (cid: CID) => Promise<void> }) {
    this.elsewhere = deps.elsewhere
    this.reader = deps.reader
    this.#here = deps.fetchDag
  }

  get root(): string {
    return `${this.#roots.length - 1}`
  }

  get done(): string {
    return `${this.#done}`
  }

  get live(): ReadonlyMap<string, Live> {
    return this.#live
  }

  /** What other machines do, who know of everything. */
  elsewhereDone(path: string, item: Item | undefined): void {
    if (item) this.#put(path, item)
    else for (const other of [...this.#live.keys()]) if (isAtOrBelow(other, path)) this.#live.delete(other)
    this.#changed()
  }

  /** A process opens it: if the last one had not done all, nobody knows what it has begun. */
  open(): void {
    this.#isUnsure = this.done !== this.root
  }

  changes(options: { isAll?: boolean } = {}): Changes {
    const isAll = this.#isUnsure || options.isAll === true
    const [before, now] = [this.#roots[this.#done]!, this.#roots.at(-1)!]
    const edited = this.#edited
    const paths = [...new Set([...before.keys(), ...now.keys(), ...edited])].sort()
    const gone = paths.filter((path) => !now.has(path)).reverse()
    const hasChanged = (path: string) => isAll || edited.has(path) || now.get(path)!.tag !== before.get(path)?.tag
    const come = paths.filter((path) => now.has(path) && hasChanged(path))
    async function* wanted(): AsyncGenerator<Wanted> {
      for (const path of gone) yield { path, item: undefined, tag: undefined }
      for (const path of come) yield { path, ...now.get(path)! }
    }
    return { root: this.root, isAll, wanted: wanted() }
  }

  async currentAt(paths) {
    return new Map(paths.filter((path) => this.live.has(path)).map((path) => [path, this.live.get(path)]))
  }

  async written(root: string): Promise<void> {
    await this.gate()
    this.#done = Math.max(this.#done, Number(root))
    this.#isUnsure = false
    if (root === this.root) this.#edited.clear()
  }

  async edit(edits: readonly Edit[], { unflushed }: EditOptions = {}): Promise<(string | undefined)[]> {
    await this.gate()
    await unflushed?.flush()
    const tags = edits.map((edit) => this.#edit(edit))
    for (const { path } of edits) this.#edited.add(path)
    this.#changed()
    await this.gate()
    return tags
  }

  async fetchDag(cid: CID): Promise<void> {
    await this.#here(cid)
  }

  async fetchAll(cids: readonly CID[], { isKept = true, onLeaf }: DagOptions = {}): Promise<void> {
    for (const cid of cids)
      if (isKept) await this.#here(cid)
      else onLeaf?.(cid, await this.reader.get(cid))
  }

  async isSafe(): Promise<boolean> {
    return this.isSafeNow
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  #edit({ path, before, now }: Edit): string | undefined {
    const old = this.#live.get(path)
    // What was on that disk may be shown under another name by now.
    const [from = path] = this.#live.entries().find(([, { tag }]) => tag === before) ?? []
    const ended = this.#live.get(from)
    if (now && old && isSame(old.item, now)) return old.tag
    if (before !== undefined && ended?.tag === before) {
      this.ended.add(contentOf(ended.item))
      // A folder is there for what is in it, too.
      if (this.#live.keys().some((other) => other.startsWith(`${from}/`)))
        this.#live.set(from, { ...ended, tag: implicit })
      else this.#live.delete(from)
    }
    this.#prune()
    if (!now) return undefined
    const other = this.#live.get(path)
    if (!other || (other.item.type === 'folder' && now.type === 'folder')) return this.#put(path, now)
    // The other keeps the name, and this one stands beside it.
    const beside = `${path} (conflict ${contentOf(now)})`
    const there = this.#live.get(beside)
    return there && isSame(there.item, now) ? there.tag : this.#put(beside, now)
  }

  #put(path: string, item: Item): string {
    for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) {
      const folder = path.slice(0, at)
      if (this.#live.get(folder)?.item.type !== 'folder') this.#put(folder, { type: 'folder', mode: 0o755 })
    }
    const old = this.#live.get(path)
    if (old && old.item.type === 'folder' && item.type !== 'folder')
      for (const other of [...this.#live.keys()]) if (isAtOrBelow(other, path)) this.#live.delete(other)
    const tag = `tag ${++this.#tags}`
    this.#live.set(path, { item, tag })
    this.told.add(contentOf(item))
    return tag
  }

  #prune(): void {
    const paths = [...this.#live.keys()].sort().reverse()
    for (const path of paths)
      if (this.#live.get(path)!.tag === implicit && !this.#live.keys().some((other) => other.startsWith(`${path}/`)))
        this.#live.delete(path)
  }

  #changed(): void {
    this.#roots.push(new Map(this.#live))
    for (const listener of this.#listeners) listener()
  }
}

const implicit = 'implicit'

function isAtOrBelow(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}

export function contentOf(item: Item): string {
  return item.type === 'folder' ? 'folder' : item.cid.toString().slice(-8)
}

function isSame(a: Item, b: Item): boolean {
  return a.type === b.type && contentOf(a) === contentOf(b)
}
