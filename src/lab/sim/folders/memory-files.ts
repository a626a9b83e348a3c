// A user's files in memory, for tests and simulations, with the quirks of real disks. People change them by `put`, `rename` and `delete`;
// a peer sees them through memory-process.ts. `losePower` forgets some of what was not synced: the last changes of names, and bytes,
// as a journaling file system does.
import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { folderOf, nameOf } from '../../../folders/disk/index/file-index.ts'
import { type MemoryNode, type MemoryTree, processOf } from './memory-process.ts'
import type { Seen, UserFiles } from '../../../folders/disk/fs/user-files.ts'

/** Times on a disk are no finer than this. */
const tickMs = 4
/** After this time a write is durable without a sync. */
const writeBackMs = 30_000

export const plainDisk: Capabilities = {
  type: 'memory',
  probed: true,
  stableInodes: true,
  bulkSync: true,
  remote: false,
  foldsCase: false,
  unicode: 'distinct',
  modes: true,
  timeStepMs: 1,
  earliestMs: Date.UTC(1902, 0),
  latestMs: Number.MAX_SAFE_INTEGER,
  birthTimes: true,
  symlinks: true,
  hardLinks: true,
  clones: true,
}

export const fatDisk: Capabilities = {
  ...plainDisk,
  stableInodes: false,
  foldsCase: true,
  modes: false,
  timeStepMs: 2_000,
  earliestMs: Date.UTC(1980, 0),
  birthTimes: false,
  symlinks: false,
  hardLinks: false,
  clones: false,
}

export class MemoryFiles implements MemoryTree {
  readonly capabilities: Capabilities
  readonly openFiles = new Set<string>()
  readonly sqliteLocks = new Set<string>()
  readonly notes = new Map<string, string | undefined>()
  readonly bindMounts = new Set<string>()
  readonly watchers = new Set<(path: string) => void>()
  capacityBytes = Number.POSITIVE_INFINITY
  nameBytesMax = Number.POSITIVE_INFINITY
  /** Asked for each change: the watcher does not hear of it. */
  losesEvent: () => boolean = () => false
  /** What a sync acknowledges without making it durable. */
  liesAbout: 'nothing' | 'bytes' | 'bytes and names' = 'nothing'
  readonly #clock: Pick<Clock, 'nowMs'>
  /** By absolute path. Nodes are replaced, never changed. */
  #nodes: ReadonlyMap<string, MemoryNode> = new Map()
  /** What may be found after a loss of power: as it was before each change since the last sync. */
  #unsynced: { nodes: ReadonlyMap<string, MemoryNode>; atMs: number }[] = []
  /** Bytes that are visible and not durable, with the time of their write. */
  #cached = new WeakMap<Uint8Array, number>()
  #numbers = 0

  constructor({ clock, ...capabilities }: { clock: Pick<Clock, 'nowMs'> } & Partial<Capabilities>) {
    this.#clock = clock
    this.capabilities = { ...plainDisk, ...capabilities }
  }

  get nodes(): ReadonlyMap<string, MemoryNode> {
    return this.#nodes
  }

  /** Makes or changes a file as a person does: in place, and folders above it. */
  put(path: string, bytes: Uint8Array, { mode = 0o644, kind = 'file' as 'file' | 'link' } = {}): void {
    this.makeFoldersAbove(path)
    const old = this.nodeAt(path)
    if (old?.kind === 'folder') this.delete(path)
    const number = old?.kind === kind ? old.number : ++this.#numbers
    this.#cached.set(bytes, this.#clock.nowMs())
    this.#set(path, { kind, bytes, mode, ...this.#times(), number, device: this.deviceOf(path) })
  }

  /** As a write through a memory map: no time changes, and no event is sent. */
  putUnseen(path: string, bytes: Uint8Array): void {
    this.#nodes = new Map(this.#nodes).set(this.#spelt(path), { ...this.nodeAt(path)!, bytes })
  }

  makeFolder(path: string, device = this.deviceOf(path)): void {
    this.#set(path, {
      kind: 'folder',
      bytes: new Uint8Array(0),
      mode: 0o755,
      ...this.#times(),
      device,
      number: ++this.#numbers,
    })
  }

  makeFoldersAbove(path: string): void {
    const folder = folderOf(path)
    if (folder === '' || this.nodeAt(folder)) return
    this.makeFoldersAbove(folder)
    this.makeFolder(folder)
  }

  setAttributes(path: string, { mode, mtimeMs }: { mode?: number | undefined; mtimeMs?: number | undefined }): void {
    const node = this.nodeAt(path)!
    this.#set(path, { ...node, ...this.#times(), mode: mode ?? node.mode, mtimeMs: mtimeMs ?? node.mtimeMs })
  }

  /** Removes what is at and below a path. */
  delete(given: string): void {
    const path = this.#spelt(given)
    this.#change(new Map([...this.#nodes].filter(([other]) => !isWithin(other, path))), [path])
  }

  /** Gives a file, or a folder with all in it, another name. It replaces what has that name. */
  rename(source: string, target: string): void {
    const [from, replaced, to] = [this.#spelt(source), this.#spelt(target), this.#newPath(target)]
    const { changedMs } = this.#times()
    const renamed = [...this.#nodes].flatMap(([path, node]): [string, MemoryNode][] => {
      if (!isWithin(path, from)) return isWithin(path, replaced) ? [] : [[path, node]]
      return [[to + path.slice(from.length), path === from ? { ...node, changedMs } : node]]
    })
    this.#change(new Map(renamed), [from, to])
  }

  /** Swaps what is at two paths, in one change. */
  exchange(first: string, second: string): void {
    const [a, b] = [this.#spelt(first), this.#spelt(second)]
    const { changedMs } = this.#times()
    const swapped = Array.from(this.#nodes, ([path, node]): [string, MemoryNode] => {
      const [from, to] = isWithin(path, a) ? [a, b] : [b, a]
      if (!isWithin(path, from)) return [path, node]
      return [to + path.slice(from.length), path === from ? { ...node, changedMs } : node]
    })
    this.#change(new Map(swapped), [a, b])
  }

  /** Takes away the disk that is mounted at a path; an empty folder is left, or nothing. The returned function brings it back. */
  unmount(path: string, { leaves = true } = {}): () => void {
    const hidden = [...this.#nodes].filter(([other]) => isWithin(other, path))
    const isBound = this.bindMounts.delete(path)
    this.delete(path)
    if (leaves) this.makeFolder(path)
    return () => {
      this.delete(path)
      if (isBound) this.bindMounts.add(path)
      this.#change(new Map([...this.#nodes, ...hidden]), [path])
    }
  }

  nodeAt(path: string): MemoryNode | undefined {
    return this.#nodes.get(this.#spelt(path))
  }

  seenAt(path: string): Seen | undefined {
    const node = this.nodeAt(path)
    if (!node) return undefined
    const { modes, timeStepMs, earliestMs, stableInodes, birthTimes } = this.capabilities
    const { kind, number, device } = node
    const mtimeMs = Math.max(earliestMs, node.mtimeMs - (node.mtimeMs % timeStepMs))
    const seen = {
      kind,
      sizeBytes: node.bytes.byteLength,
      mode: modes ? node.mode : 0o777,
      mtimeMs,
      device,
      inode: number,
    }
    if (kind === 'folder')
      return { ...seen, mark: `${number}`, changedMs: 0, directoryChangedMs: node.changedMs, isMarkWeak: !birthTimes }
    // FAT has no change time.
    return {
      ...seen,
      // No number is used twice.
      bornMs: birthTimes ? 0 : undefined,
      mark: `${stableInodes ? number : '-'} ${mtimeMs}`,
      changedMs: timeStepMs > 1 ? mtimeMs : node.changedMs,
    }
  }

  bytesAt(path: string): Uint8Array | undefined {
    const node = this.nodeAt(path)
    return node?.kind === 'folder' ? undefined : node?.bytes
  }

  namesIn(given: string): string[] {
    const folder = this.#spelt(given)
    return [...this.#nodes.keys()].filter((path) => folderOf(path) === folder).map(nameOf)
  }

  /** Absolute paths of all files and links below a folder, sorted. */
  filesBelow(folder: string): string[] {
    return [...this.#nodes]
      .flatMap(([path, { kind }]) => (kind !== 'folder' && path.startsWith(`${folder}/`) ? [path] : []))
      .sort()
  }

  deviceOf(path: string): number {
    return this.nodeAt(folderOf(path))?.device ?? 1
  }

  /** Makes all names durable, and the bytes of one file. */
  sync(path: string, liesAbout = this.liesAbout): void {
    const node = this.nodeAt(path)
    if (node && liesAbout === 'nothing') this.#cached.delete(node.bytes)
    if (liesAbout !== 'bytes and names') this.#unsynced = []
  }

  losePower(random: Random): void {
    const isRecent = (atMs = Number.NEGATIVE_INFINITY): boolean => Math.abs(this.#clock.nowMs() - atMs) < writeBackMs
    const states = [...this.#unsynced.filter(({ atMs }) => isRecent(atMs)).map(({ nodes }) => nodes), this.#nodes]
    const after = (node: MemoryNode): MemoryNode => {
      const { kind, bytes } = node
      const number = this.capabilities.stableInodes ? node.number : ++this.#numbers
      if (kind !== 'file' || !isRecent(this.#cached.get(bytes))) return { ...node, number }
      const remnants = [
        bytes,
        new Uint8Array(0),
        new Uint8Array(bytes.byteLength),
        bytes.slice(0, bytes.byteLength >> 1),
      ]
      return { ...node, number, bytes: remnants[Math.floor(random.unit() * remnants.length)]! }
    }
    this.#nodes = new Map(
      Array.from(states[Math.floor(random.unit() * states.length)]!, ([path, node]) => [path, after(node)]),
    )
    this.#unsynced = []
    this.#cached = new WeakMap()
  }

  /** Returns a function that puts the whole disk back to how it is now, with its times and without events. */
  snapshot(): () => void {
    const nodes = this.#nodes
    return () => {
      this.#nodes = nodes
      this.#unsynced = []
      this.#cached = new WeakMap()
    }
  }

  /** The disk as one process sees it. Each of its changes waits for `gate`, and does not happen if that throws. */
  process(gate: () => Promise<void> = async () => {}): UserFiles {
    return processOf(this, gate)
  }

  /** The path under which the disk has it, or would have it. */
  #spelt(path: string): string {
    const { foldsCase, unicode } = this.capabilities
    if (path === '' || this.#nodes.has(path) || (!foldsCase && unicode === 'distinct')) return path
    const keyOf = (each: string): string => {
      const cased = foldsCase ? each.toLowerCase() : each
      return unicode === 'distinct' ? cased : cased.normalize()
    }
    const key = keyOf(path)
    return this.#nodes.keys().find((other) => keyOf(other) === key) ?? this.#newPath(path)
  }

  #newPath(path: string): string {
    const name = this.capabilities.unicode === 'rewritten' ? nameOf(path).normalize('NFD') : nameOf(path)
    return `${this.#spelt(folderOf(path))}/${name}`
  }

  #times(): Pick<MemoryNode, 'mtimeMs' | 'changedMs'> {
    const timeMs = Math.floor(this.#clock.nowMs() / tickMs) * tickMs
    return { mtimeMs: timeMs, changedMs: timeMs }
  }

  #set(given: string, node: MemoryNode): void {
    const path = this.#spelt(given)
    this.#change(new Map(this.#nodes).set(path, node), [path])
  }

  #change(nodes: Map<string, MemoryNode>, paths: readonly string[]): void {
    for (const path of paths) {
      const parent = nodes.get(folderOf(path))
      if (parent && nodes.has(path) !== this.#nodes.has(path))
        nodes.set(folderOf(path), { ...parent, ...this.#times() })
    }
    this.#unsynced.push({ nodes: this.#nodes, atMs: this.#clock.nowMs() })
    this.#nodes = nodes
    for (const path of paths) if (!this.losesEvent()) for (const watcher of this.watchers) watcher(path)
  }
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}
