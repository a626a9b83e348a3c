// A user's files in memory, for tests and simulations. People change them by `put` and `delete`; a peer sees them through `process`,
// whose every change passes a gate, where a test may end that process. `losePower` forgets some of what was not synced: the last
// changes of names, and bytes, as a journaling file system does.

import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import type { AddRun } from '../../files/add-file.ts'
import { FilesError } from '../../files/errors.ts'
import { FileLayout } from '../../files/layout.ts'
import { foldedName } from '../../files/names.ts'
import { readFile } from '../../files/read.ts'
import type { Capabilities } from '../../files/system/capabilities.ts'
import { isTemporary, temporaryPath } from '../../files/temporary.ts'
import type { Part } from '../../files/unixfs.ts'
import type { Seen, UserFiles } from './user-files.ts'

interface Node {
  kind: 'file' | 'link' | 'folder'
  bytes: Uint8Array
  mode: number
  mtimeMs: number
  changedMs: number
  number: number
  device: number
}

/** Times on a disk are no finer than this. */
const tickMs = 4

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
  earliestMs: 0,
  latestMs: Number.MAX_SAFE_INTEGER,
  birthTimes: true,
  symlinks: true,
  hardLinks: true,
  clones: true,
}

export class MemoryFiles {
  /** Paths that a program has open for writing. */
  readonly openFiles = new Set<string>()
  readonly #clock: Clock
  /** It takes names for one that differ in case alone. */
  readonly #folds: boolean
  /** By absolute path. Nodes are replaced, never changed. */
  #nodes: ReadonlyMap<string, Node> = new Map()
  /** What may be found after a loss of power: as it was after each change since the last sync. */
  #unsynced: ReadonlyMap<string, Node>[] = []
  readonly #onDisk = new WeakSet<Uint8Array>()
  readonly #watchers = new Set<(path: string) => void>()
  #numbers = 0

  constructor({ clock, folds = false }: { clock: Clock; folds?: boolean }) {
    this.#clock = clock
    this.#folds = folds
  }

  /** Makes or changes a file as a person does: in place, and folders above it. */
  put(path: string, bytes: Uint8Array, { mode = 0o644, kind = 'file' as 'file' | 'link' } = {}): void {
    for (const folder of above(path)) if (!this.#nodes.has(folder)) this.makeFolder(folder)
    const old = this.#nodes.get(path)
    if (old?.kind === 'folder') this.delete(path)
    const time = this.#time()
    const number = old?.kind === kind ? old.number : ++this.#numbers
    this.#set(path, { kind, bytes, mode, mtimeMs: time, changedMs: time, number, device: this.#deviceOf(path) })
  }

  makeFolder(path: string, device = this.#deviceOf(path)): void {
    const time = this.#time()
    const bytes = new Uint8Array(0)
    const node = { kind: 'folder' as const, bytes, mode: 0o755, mtimeMs: time, changedMs: time, device }
    this.#set(path, { ...node, number: ++this.#numbers })
  }

  /** Removes what is at and below a path. */
  delete(path: string): void {
    const isBelow = (other: string) => other === path || other.startsWith(`${path}/`)
    const nodes = new Map([...this.#nodes].filter(([other]) => !isBelow(other)))
    const parent = above(path).at(-1) ?? ''
    if (nodes.has(parent)) nodes.set(parent, { ...nodes.get(parent)!, mtimeMs: this.#time() })
    this.#change(nodes, path)
  }

  /** Gives a file, or a folder with all in it, another name. */
  rename(from: string, to: string): void {
    const isBelow = (path: string) => path === from || path.startsWith(`${from}/`)
    const changedMs = this.#time()
    const renamed = [...this.#nodes].map(([path, node]): [string, Node] => {
      if (!isBelow(path)) return [path, node]
      return [to + path.slice(from.length), path === from ? { ...node, changedMs } : node]
    })
    for (const path of [from, to]) this.#change(new Map(renamed), path)
  }

  /** Takes away the disk that is mounted at a path; an empty folder is left, or nothing. The returned function brings it back. */
  unmount(path: string, { leaves = true } = {}): () => void {
    const hidden = [...this.#nodes].filter(([other]) => other === path || other.startsWith(`${path}/`))
    this.delete(path)
    if (leaves) this.makeFolder(path)
    return () => {
      this.delete(path)
      this.#change(new Map([...this.#nodes, ...hidden]), path)
    }
  }

  bytesAt(path: string): Uint8Array | undefined {
    const node = this.#nodes.get(path)
    return node?.kind === 'folder' ? undefined : node?.bytes
  }

  /** Absolute paths of all files and links below a folder, sorted. */
  filesBelow(folder: string): string[] {
    const isFile = ([path, { kind }]: [string, Node]) => kind !== 'folder' && path.startsWith(`${folder}/`)
    return [...this.#nodes]
      .filter(isFile)
      .map(([path]) => path)
      .sort()
  }

  losePower(random: Random): void {
    const states = [...this.#unsynced, this.#nodes]
    const found = states[Math.floor(random.unit() * states.length)]!
    const isLost = ({ kind, bytes }: Node) => kind === 'file' && !this.#onDisk.has(bytes) && random.unit() < 0.5
    const after = (node: Node): Node => (isLost(node) ? { ...node, bytes: new Uint8Array(0) } : node)
    this.#nodes = new Map([...found].map(([path, node]) => [path, after(node)]))
    this.#unsynced = []
  }

  /** The disk as one process sees it. Each of its changes waits for `gate`, and does not happen if that throws. */
  process(gate: () => Promise<void> = async () => {}): UserFiles {
    const files = { ...this.#system(), ...this.#reading(), ...this.#writing(gate), ...this.#folders(gate) }
    return this.#folds ? withPaths(files, (path) => this.#spelt(path)) : files
  }

  /** The path under which the disk has it, or would have it. */
  #spelt(path: string): string {
    const folded = foldedName(path)
    const known = [...this.#nodes.keys()].find((other) => foldedName(other) === folded)
    if (known !== undefined || !path.includes('/', 1)) return known ?? path
    const at = path.lastIndexOf('/')
    return this.#spelt(path.slice(0, at)) + path.slice(at)
  }

  #system(): Pick<UserFiles, 'capabilities' | 'mountPoints' | 'inUse' | 'open' | 'hasExtendedAttributes' | 'inherit'> {
    return {
      capabilities: async () => ({ ...plainDisk, foldsCase: this.#folds }),
      mountPoints: async () => new Set(),
      inUse: async (paths) => this.openFiles.intersection(new Set(paths)),
      open: async (path) => {
        const { bytes } = this.#at(path)
        return {
          read: async (offset, length) => bytes.subarray(offset, offset + length),
          [Symbol.asyncDispose]: async () => {},
        }
      },
      hasExtendedAttributes: async () => false,
      inherit: async () => [],
    }
  }

  #reading(): Pick<UserFiles, 'look' | 'lookAll' | 'list' | 'read' | 'add' | 'addAll' | 'readLink' | 'watch'> {
    return {
      look: async (path) => {
        const node = this.#nodes.get(path)
        return node && seenOf(node)
      },
      lookAll: async (paths) =>
        paths.map((path) => {
          const node = this.#nodes.get(path)
          return node && seenOf(node)
        }),
      list: async (folder) => {
        if (this.#at(folder).kind !== 'folder') throw new FilesError('NOT_FOUND_PATH', `'${folder}' is no folder`)
        const start = `${folder}/`
        const names = [...this.#nodes.keys()]
          .filter((path) => path.startsWith(start) && !path.slice(start.length).includes('/'))
          .map((path) => path.slice(start.length))
        return { names, misnamed: [] }
      },
      read: async (path) => this.#at(path).bytes,
      add: (run, path) => this.#add(run, path),
      addAll: (run, paths) => Promise.all(paths.map((path) => this.#add(run, path).catch(() => undefined))),
      readLink: async (path) => this.#at(path).bytes,
      watch: (folder, tell) => {
        // Of this very one, whatever is at its path later.
        const number = this.#nodes.get(folder)?.number
        const watcher = (path: string) => {
          if (path.startsWith(`${folder}/`) && this.#nodes.get(folder)?.number === number)
            tell(path.slice(folder.length + 1))
        }
        this.#watchers.add(watcher)
        return () => this.#watchers.delete(watcher)
      },
    }
  }

  #writing(
    gate: () => Promise<void>,
  ): Pick<
    UserFiles,
    'write' | 'writeAll' | 'makeLink' | 'move' | 'moveAll' | 'rename' | 'remove' | 'setAttributes' | 'sync' | 'syncAll'
  > {
    return {
      write: async (path, { reader, cid, signal }, { mode = 0o644, mtimeMs, isSynced = true }, place) => {
        const read: Uint8Array[] = []
        for await (const piece of readFile(reader, cid, { signal })) read.push(piece)
        const bytes = new Uint8Array(Buffer.concat(read))
        await gate()
        const temporary = this.#write(path, bytes, { mode, mtimeMs })
        if (isSynced) this.#onDisk.add(bytes)
        await place(temporary).finally(() => this.#nodes.has(temporary) && this.delete(temporary))
      },
      writeAll: async (files, place) => {
        const temporaries: string[] = []
        for (const { path, bytes, mode = 0o644, mtimeMs } of files) {
          await gate()
          temporaries.push(this.#write(path, new Uint8Array(bytes), { mode, mtimeMs }))
        }
        await place(temporaries)
      },
      makeLink: async (target, path) => {
        await gate()
        if (this.#nodes.has(path)) throw new FilesError('TARGET_EXISTS', `'${path}' is there`)
        this.put(path, target, { kind: 'link', mode: 0o777 })
      },
      move: async (from, to) => {
        await gate()
        if (this.#nodes.has(to)) return false
        this.#move(from, to)
        return true
      },
      moveAll: async (moves) => {
        const moved: (Seen | undefined)[] = []
        for (const { from, to } of moves) {
          await gate()
          const isFree = !this.#nodes.has(to)
          if (isFree) this.#move(from, to)
          moved.push(isFree ? seenOf(this.#at(to)) : undefined)
        }
        return moved
      },
      rename: (from, to) => gate().then(() => this.#rename(from, to)),
      remove: async (path) => {
        await gate()
        this.delete(path)
      },
      setAttributes: async (path, { mode, mtimeMs }) => {
        await gate()
        const node = this.#at(path)
        const changed = { mode: mode ?? node.mode, mtimeMs: mtimeMs ?? node.mtimeMs, changedMs: this.#time() }
        this.#set(path, { ...node, ...changed })
      },
      sync: async (path) => {
        await gate()
        this.#onDisk.add(this.#at(path).bytes)
        this.#unsynced = []
      },
      syncAll: async (paths) => {
        if (paths.length > 0) await gate()
        for (const path of paths) this.#onDisk.add(this.#at(path).bytes)
      },
    }
  }

  #folders(gate: () => Promise<void>): Pick<UserFiles, 'makeFolder' | 'removeFolder' | 'removeLeftovers'> {
    return {
      makeFolder: async (path) => {
        await gate()
        if (this.#nodes.has(path)) return false
        this.makeFolder(path)
        return true
      },
      removeFolder: async (path) => {
        await gate()
        if ([...this.#nodes.keys()].some((other) => other.startsWith(`${path}/`))) return false
        this.delete(path)
        return true
      },
      removeLeftovers: async (folder) => {
        for (const path of this.#nodes.keys()) if (path.startsWith(`${folder}/`) && isTemporary(path)) this.delete(path)
      },
    }
  }

  async #add(run: AddRun, path: string): Promise<Part> {
    const node = this.#at(path)
    const clone = await run.clone(path, node.bytes.byteLength)
    const layout = new FileLayout(run.profile)
    const { chunkBytes } = run.profile
    for (let at = 0; at === 0 || at < node.bytes.byteLength; at += chunkBytes)
      await run.putAll(layout.add(await run.putLeaf(node.bytes.slice(at, at + chunkBytes), at, path, { clone })))
    const { root, done } = layout.finish()
    await run.putAll(done)
    if (this.#nodes.get(path)?.mtimeMs !== node.mtimeMs) throw new FilesError('FILE_CHANGED', `'${path}' changed`)
    return root
  }

  /** Throws NOT_FOUND_PATH. */
  #at(path: string): Node {
    const node = this.#nodes.get(path)
    if (!node) throw new FilesError('NOT_FOUND_PATH', `there is no '${path}'`)
    return node
  }

  /** Under a temporary path, which it gives. */
  #write(path: string, bytes: Uint8Array, { mode, mtimeMs }: { mode: number; mtimeMs: number | undefined }): string {
    const temporary = temporaryPath(path, { unit: () => 0, bytes: () => numbered(++this.#numbers) })
    const changedMs = this.#time()
    const times = { mtimeMs: mtimeMs ?? changedMs, changedMs }
    const device = this.#deviceOf(path)
    this.#set(temporary, { kind: 'file', bytes, mode, ...times, number: ++this.#numbers, device })
    return temporary
  }

  /** False from one disk to another. */
  #rename(from: string, to: string): boolean {
    const isOneDisk = this.#at(from).device === this.#deviceOf(to)
    if (isOneDisk) this.#move(from, to)
    return isOneDisk
  }

  #move(from: string, to: string): void {
    const nodes = new Map(this.#nodes)
    nodes.delete(from)
    nodes.set(to, { ...this.#at(from), changedMs: this.#time() })
    this.#change(nodes, to)
  }

  #time(): number {
    return Math.floor(this.#clock.nowMs() / tickMs) * tickMs
  }

  #deviceOf(path: string): number {
    return this.#nodes.get(above(path).at(-1) ?? '')?.device ?? 1
  }

  #set(path: string, node: Node): void {
    this.#change(new Map(this.#nodes).set(path, node), path)
  }

  #change(nodes: ReadonlyMap<string, Node>, path: string): void {
    this.#unsynced.push(this.#nodes)
    this.#nodes = nodes
    for (const watcher of this.#watchers) watcher(path)
  }
}

/** The same files, asked for by other paths. */
function withPaths(files: UserFiles, change: (path: string) => string): UserFiles {
  const changed = (given: unknown): unknown => {
    if (typeof given === 'string') return given.startsWith('/') ? change(given) : given
    if (Array.isArray(given)) return given.map(changed)
    if (given?.constructor !== Object) return given
    return Object.fromEntries(Object.entries(given).map(([name, value]) => [name, changed(value)]))
  }
  const all = Object.entries(files).map(([name, call]) => [name, (...given: unknown[]) => call(...given.map(changed))])
  return Object.fromEntries(all)
}

function seenOf({ kind, bytes, mode, mtimeMs, changedMs, number, device }: Node): Seen {
  if (kind === 'folder')
    return { kind, sizeBytes: 0, mode, mtimeMs, mark: `${number}`, changedMs: 0, device, inode: number }
  return {
    kind,
    sizeBytes: bytes.byteLength,
    mode,
    mtimeMs,
    mark: `${number} ${mtimeMs}`,
    changedMs,
    device,
    inode: number,
  }
}

function numbered(number: number): Uint8Array {
  const bytes = Buffer.alloc(8)
  bytes.writeUInt32BE(number, 4)
  return bytes
}

/** The folders above an absolute path, the outermost first. */
function above(path: string): string[] {
  const names = path.split('/').slice(1, -1)
  return names.map((_, at) => `/${names.slice(0, at + 1).join('/')}`)
}
