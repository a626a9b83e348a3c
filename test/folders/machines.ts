// A minimal model of machines that share a folder: each has the folder's state, and a disk that is a map from path to
// text. The test decides when they edit their disks, exchange states and apply remote changes.
import { Block, codecs } from '../../src/core/block.ts'
import { wantedAfterEdits } from '../../src/folders/map/differences.ts'
import { editState } from '../../src/folders/map/edits.ts'
import { emptyState, joinStates } from '../../src/folders/map/join.ts'
import { Nodes } from '../../src/folders/map/nodes.ts'
import { purgeState, restoreState } from '../../src/folders/map/restore.ts'
import type { Directory, State } from '../../src/folders/map/types.ts'
import type { Edit, Item } from '../../src/folders/types.ts'
import { MemoryBlocks } from '../twins/memory-blocks.ts'

export interface OnDisk {
  item: Item
  text: string
  tag: string | undefined
}

const texts = new Map<string, string>()

export function fileOf(text: string, mtimeMs = 0): Item {
  const { cid, bytes } = Block.of(codecs.raw, Buffer.from(text))
  texts.set(cid.toString(), text)
  return { type: 'file', cid, sizeBytes: bytes.byteLength, dagBytes: bytes.byteLength, mode: 0o644, mtimeMs }
}

export function textOf(item: Item): string {
  return item.type === 'folder' ? '' : texts.get(item.cid.toString())!
}

export class Machine {
  readonly disk = new Map<string, OnDisk>()
  readonly deps: { nodes: Nodes; writer: MemoryBlocks }
  readonly writer: string
  state: State = emptyState
  nowMs = 0
  #written: Directory | undefined
  readonly #edited = new Set<string>()

  constructor(name: string, blocks = new MemoryBlocks()) {
    this.writer = `${name}~1`
    this.deps = { nodes: new Nodes({ reader: blocks, writer: blocks }), writer: blocks }
  }

  async write(path: string, text: string): Promise<void> {
    const parts = path.split('/')
    const above = parts.slice(1).map((_, at) => parts.slice(0, at + 1).join('/'))
    const made = above.filter((folder) => !this.disk.has(folder))
    const now = fileOf(text)
    await this.edit([
      ...made.map((folder): Edit => ({ path: folder, before: undefined, now: { type: 'folder', mode: 0o755 } })),
      { path, before: this.disk.get(path)?.tag, now },
    ])
  }

  /** With everything in it. */
  async remove(path: string): Promise<void> {
    const gone = [...this.disk.keys()].filter((other) => other === path || other.startsWith(`${path}/`))
    await this.edit(gone.map((path) => ({ path, before: this.disk.get(path)!.tag, now: undefined })))
  }

  async edit(edits: Edit[]) {
    const { state, tags, stranded } = await editState(this.deps, this.state, edits, {
      writer: this.writer,
      nowMs: ++this.nowMs,
    })
    this.state = state
    for (const [at, { path, now }] of edits.entries()) {
      this.#edited.add(path)
      if (now) this.disk.set(path, { item: now, text: textOf(now), tag: tags[at] })
      else this.disk.delete(path)
    }
    return stranded
  }

  /** Learns what another machine knows. */
  async hear(other: Machine): Promise<void> {
    this.state = await joinStates(this.deps, this.state, other.state)
  }

  async restore(path: string, atMs: number): Promise<number> {
    const names = path === '' ? [] : path.split('/')
    const { state, changed } = await restoreState(this.deps, this.state, names, {
      atMs,
      nowMs: ++this.nowMs,
      writer: `${this.writer}r`,
    })
    this.state = state
    return changed
  }

  async purge(path: string): Promise<number> {
    const { state, purged } = await purgeState(this.deps, this.state, path.split('/'))
    this.state = state
    return purged
  }

  async writeOut(): Promise<void> {
    const { state } = this
    const pair = { before: this.#written, now: state.top, edited: this.#edited }
    for await (const { path, item, tag } of wantedAfterEdits(this.deps.nodes, pair)) {
      if (this.disk.get(path)?.tag === tag && item) continue
      if (item) this.disk.set(path, { item, text: textOf(item), tag })
      else if (![...this.disk.keys()].some((other) => other.startsWith(`${path}/`))) this.disk.delete(path)
    }
    this.#written = state.top
    this.#edited.clear()
  }

  /** Files by path, folders with a slash. */
  get tree(): Record<string, string> {
    const named = Array.from(this.disk, ([path, { item, text }]) => [item.type === 'folder' ? `${path}/` : path, text])
    return Object.fromEntries(named.sort(([a], [b]) => (a! < b! ? -1 : 1)))
  }

  /** Texts of all versions that can be restored. */
  async versions(directory = this.state.top): Promise<string[]> {
    const found: string[] = []
    for (const [, { past, below }] of await this.deps.nodes.rows(directory?.names)) {
      found.push(...past.map(({ item }) => textOf(item)))
      if (below) found.push(...(await this.versions(below)))
    }
    return found
  }
}
