// An in-memory file system with the quirks of real disks, for tests and simulations. Users change it with `put`,
// `rename` and `delete`; a peer uses memory-process.ts. `losePower` discards some unsynced names and content, as a
// journaling file system does.

import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { fileIdOf } from '../../../content/files/system/file-id.ts'
import type { FileStat, UserFiles } from '../../../folders/disk/fs/user-files.ts'
import { nameOf, parentOf } from '../../../folders/disk/index/file-index.ts'
import { pick } from '../random.ts'
import { type MemoryNode, type MemoryTree, processOf } from './memory-process.ts'
import { FileIds, ideal, type Personality } from './personalities.ts'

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
  readonly personality: Personality
  readonly openFiles = new Set<string>()
  readonly sqliteLocks = new Set<string>()
  readonly notes = new Map<string, string | undefined>()
  readonly bindMounts = new Set<string>()
  /** Called with each changed path. An empty path means that events were lost. */
  readonly watchers = new Set<(path: string, changesEntry: boolean) => void>()
  capacityBytes = Number.POSITIVE_INFINITY
  nameBytesMax = Number.POSITIVE_INFINITY
  /** Called for each change; true drops its watcher event. */
  losesEvent: () => boolean = () => false
  /** The data that `sync` reports as durable although a power cut can still lose it. */
  liesAbout: 'nothing' | 'bytes' | 'bytes and names' = 'nothing'
  readonly #clock: Pick<Clock, 'nowMs'>
  /** All files, symbolic links and directories, by absolute path. Nodes are replaced, never changed. */
  #nodes: ReadonlyMap<string, MemoryNode> = new Map()
  /** The states that a power cut may restore: one from before each change since the last sync. */
  #unsyncedStates: { nodes: ReadonlyMap<string, MemoryNode>; atMs: number }[] = []
  /** Bytes that are visible and not durable, with the time of their write. */
  #unsyncedBytes = new WeakMap<Uint8Array, number>()
  readonly #ids: FileIds
  readonly #keyCache = new Map<string, string>()

  constructor({
    clock,
    personality = ideal,
    ...capabilities
  }: { clock: Pick<Clock, 'nowMs'>; personality?: Personality } & Partial<Capabilities>) {
    this.#clock = clock
    this.capabilities = { ...plainDisk, ...personality.capabilities, ...capabilities }
    this.personality = personality
    this.#ids = new FileIds(personality.fileIds)
  }

  get nodes(): ReadonlyMap<string, MemoryNode> {
    return this.#nodes
  }

  /** Creates a file with its parent directories, or overwrites it in place. */
  put(path: string, bytes: Uint8Array, { mode = 0o644, kind = 'file' as 'file' | 'link' } = {}): void {
    this.makeFoldersAbove(path)
    const old = this.nodeAt(path)
    if (old?.kind === 'folder') this.delete(path)

    const { id, bornMs } = old?.kind === kind ? old : this.#newIdentity()
    this.#unsyncedBytes.set(bytes, this.#clock.nowMs())
    this.#set(path, { kind, bytes, mode, ...this.#times(), id, bornMs, device: this.deviceOf(path) })
  }

  /** Simulates a write through a memory map, which changes no timestamp and sends no event. */
  putUnseen(path: string, bytes: Uint8Array): void {
    this.#nodes = new Map(this.#nodes).set(this.#storedSpelling(path), { ...this.nodeAt(path)!, bytes })
  }

  makeFolder(path: string, device = this.deviceOf(path)): void {
    this.#set(path, {
      kind: 'folder',
      bytes: new Uint8Array(0),
      mode: 0o755,
      ...this.#times(),
      device,
      ...this.#newIdentity(),
    })
  }

  makeFoldersAbove(path: string): void {
    const folder = parentOf(path)
    if (folder === '' || this.nodeAt(folder)) return
    this.makeFoldersAbove(folder)
    this.makeFolder(folder)
  }

  setAttributes(path: string, { mode, mtimeMs }: { mode?: number | undefined; mtimeMs?: number | undefined }): void {
    const node = this.nodeAt(path)!
    this.#set(path, { ...node, ...this.#times(), mode: mode ?? node.mode, mtimeMs: mtimeMs ?? node.mtimeMs })
  }

  /** Removes a path recursively. */
  delete(given: string): void {
    const path = this.#storedSpelling(given)
    this.#change(new Map([...this.#nodes].filter(([other]) => !isWithin(other, path))), [path])
  }

  /** Renames a file or directory, replacing the target. */
  rename(source: string, target: string): void {
    const from = this.#storedSpelling(source)
    const replaced = this.#storedSpelling(target)
    const to = this.#newPath(target)
    const { changedMs } = this.#times()
    const changedId = this.personality.fileIds === 'positional' ? { id: this.#newIdentity().id } : {}

    const renamed = new Map<string, MemoryNode>()
    for (const [path, node] of this.#nodes) {
      if (path === from) renamed.set(to, { ...node, ...changedId, changedMs })
      else if (isWithin(path, from)) renamed.set(to + path.slice(from.length), node)
      else if (!isWithin(path, replaced)) renamed.set(path, node)
    }
    this.#change(renamed, [from, to])
  }

  /** Swaps the entries at two paths atomically. */
  exchange(first: string, second: string): void {
    const a = this.#storedSpelling(first)
    const b = this.#storedSpelling(second)
    const { changedMs } = this.#times()

    const swapped = new Map<string, MemoryNode>()
    for (const [path, node] of this.#nodes) {
      if (path === a) swapped.set(b, { ...node, changedMs })
      else if (isWithin(path, a)) swapped.set(b + path.slice(a.length), node)
      else if (path === b) swapped.set(a, { ...node, changedMs })
      else if (isWithin(path, b)) swapped.set(a + path.slice(b.length), node)
      else swapped.set(path, node)
    }
    this.#change(swapped, [a, b])
  }

  /** Unmounts the disk at a path, leaving an empty directory if `leaves`. Returns a function that mounts it again. */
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
    return this.#nodes.get(this.#storedSpelling(path))
  }

  statAt(path: string): FileStat | undefined {
    const node = this.nodeAt(path)
    if (!node) return undefined

    const { modes, timeStepMs, earliestMs, stableInodes, birthTimes } = this.capabilities
    const { kind, id, bornMs, device } = node
    const mtimeMs = Math.max(earliestMs, node.mtimeMs - (node.mtimeMs % timeStepMs))
    const common = {
      kind,
      sizeBytes: node.bytes.byteLength,
      mode: modes ? node.mode : 0o777,
      mtimeMs,
      device,
      inode: fileIdOf(id),
    }

    if (kind === 'folder') {
      const birth = birthTimes ? bornMs : '-'
      return {
        ...common,
        fingerprint: `${Number(id)} ${birth}`,
        changedMs: 0,
        directoryChangedMs: node.changedMs,
        isFingerprintWeak: !birthTimes,
      }
    }

    // FAT has no change time.
    const isFat = timeStepMs > 1 && !modes
    const inode = stableInodes ? Number(id) : '-'
    return {
      ...common,
      bornMs: birthTimes ? bornMs : undefined,
      fingerprint: `${inode} ${mtimeMs}`,
      changedMs: isFat ? mtimeMs : node.changedMs - (node.changedMs % timeStepMs),
    }
  }

  bytesAt(path: string): Uint8Array | undefined {
    const node = this.nodeAt(path)
    return node?.kind === 'folder' ? undefined : node?.bytes
  }

  namesIn(given: string): string[] {
    const folder = this.#storedSpelling(given)
    return [...this.#nodes.keys()].filter((path) => parentOf(path) === folder).map(nameOf)
  }

  /** Absolute paths of all files and links below a directory, sorted. */
  filesBelow(folder: string): string[] {
    const files = [...this.#nodes].filter(([path, { kind }]) => kind !== 'folder' && path.startsWith(`${folder}/`))
    return files.map(([path]) => path).sort()
  }

  deviceOf(path: string): number {
    return this.nodeAt(parentOf(path))?.device ?? 1
  }

  /** Makes all directory entries and one file's content durable, except for the parts that `liesAbout` names. */
  sync(path: string, liesAbout = this.liesAbout): void {
    const node = this.nodeAt(path)
    if (node && liesAbout === 'nothing') this.#unsyncedBytes.delete(node.bytes)
    if (liesAbout !== 'bytes and names') this.#unsyncedStates = []
  }

  losePower(random: Random): void {
    const recent = this.#unsyncedStates.filter(({ atMs }) => this.#isRecent(atMs))
    const restored = pick(random, [...recent.map(({ nodes }) => nodes), this.#nodes])

    const survivors = new Map<string, MemoryNode>()
    for (const [path, node] of restored) survivors.set(path, this.#afterPowerCut(node, random))

    this.#nodes = survivors
    this.#unsyncedStates = []
    this.#unsyncedBytes = new WeakMap()
  }

  /** A node may get a new ID. Content that was not durable yet may be intact, empty, zeroed or truncated. */
  #afterPowerCut(node: MemoryNode, random: Random): MemoryNode {
    const { kind, bytes } = node
    const keepsId = this.capabilities.stableInodes || this.personality.fileIds !== 'counted'
    const { id } = keepsId ? node : this.#newIdentity()
    if (kind !== 'file' || !this.#isRecent(this.#unsyncedBytes.get(bytes))) return { ...node, id }

    const zeroed = new Uint8Array(bytes.byteLength)
    const truncated = bytes.slice(0, bytes.byteLength >> 1)
    return { ...node, id, bytes: pick(random, [bytes, new Uint8Array(0), zeroed, truncated]) }
  }

  #isRecent(atMs = Number.NEGATIVE_INFINITY): boolean {
    return Math.abs(this.#clock.nowMs() - atMs) < writeBackMs
  }

  /** Returns a function that restores the current files and their timestamps, without notifying watchers. */
  snapshot(): () => void {
    const nodes = this.#nodes
    return () => {
      this.#nodes = nodes
      this.#unsyncedStates = []
      this.#unsyncedBytes = new WeakMap()
    }
  }

  /** The disk as one process sees it. Its writes, renames and removals wait for `gate`, and fail if `gate` throws. */
  process(gate: () => Promise<void> = async () => {}): UserFiles {
    return processOf(this, gate)
  }

  /** A key that is equal for all spellings that this disk treats as one path. */
  keyOf(path: string): string {
    if (!this.#keyCache.has(path)) this.#keyCache.set(path, this.#fold(path))
    return this.#keyCache.get(path)!
  }

  #fold(path: string): string {
    const { foldsCase, unicode } = this.capabilities
    const normalized = unicode === 'distinct' ? path : path.normalize('NFD')
    if (!foldsCase) return normalized
    return this.personality.foldCase?.(normalized) ?? normalized.toLowerCase()
  }

  /** The error code with which this disk refuses a name. */
  refusalOf(name: string): string | undefined {
    return Buffer.byteLength(name) > this.nameBytesMax ? 'ENAMETOOLONG' : this.personality.refusalOf(name)
  }

  /** True if an open file at or below a path keeps others from using it. */
  isLocked(path: string): boolean {
    if (!this.personality.locksOpenFiles) return false
    return this.openFiles.values().some((open) => isWithin(this.keyOf(open), this.keyOf(path)))
  }

  #newIdentity(): Pick<MemoryNode, 'id' | 'bornMs'> {
    return {
      id: this.#ids.next(this.#nodes.values()),
      bornMs: this.personality === ideal ? 0 : this.#times().changedMs,
    }
  }

  /** The spelling under which the disk stores, or would store, a path. */
  #storedSpelling(path: string): string {
    const { foldsCase, unicode } = this.capabilities
    const hasOneSpelling = !foldsCase && unicode === 'distinct'
    if (path === '' || hasOneSpelling || this.#nodes.has(path)) return path

    const key = this.keyOf(path)
    return this.#nodes.keys().find((other) => this.keyOf(other) === key) ?? this.#newPath(path)
  }

  #newPath(path: string): string {
    const name = this.capabilities.unicode === 'rewritten' ? nameOf(path).normalize('NFD') : nameOf(path)
    return `${this.#storedSpelling(parentOf(path))}/${name}`
  }

  #times(): Pick<MemoryNode, 'mtimeMs' | 'changedMs'> {
    const { tickMs } = this.personality
    const timeMs = Math.floor(this.#clock.nowMs() / tickMs) * tickMs
    return { mtimeMs: timeMs, changedMs: timeMs }
  }

  #set(given: string, node: MemoryNode): void {
    const path = this.#storedSpelling(given)
    this.#change(new Map(this.#nodes).set(path, node), [path])
  }

  /** Makes `nodes` the current state. Updates the times of the parents of `paths`, and notifies the watchers. */
  #change(nodes: Map<string, MemoryNode>, paths: readonly string[]): void {
    for (const path of paths) {
      const parent = nodes.get(parentOf(path))
      const hasOtherEntry = nodes.get(path)?.id !== this.#nodes.get(path)?.id
      if (parent && hasOtherEntry) nodes.set(parentOf(path), { ...parent, ...this.#times() })
    }

    const before = this.#nodes
    this.#unsyncedStates.push({ nodes: before, atMs: this.#clock.nowMs() })
    this.#nodes = nodes

    for (const path of paths) {
      const changesEntry = nodes.get(path)?.id !== before.get(path)?.id
      const isLost = this.losesEvent()
      if (isLost && !this.personality.reportsLostEvents) continue
      for (const watcher of this.watchers) watcher(isLost ? '' : path, changesEntry)
    }
  }
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}
