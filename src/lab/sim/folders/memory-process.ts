// Implements the `UserFiles` port on in-memory files, for one unprivileged process. Changes first await a `gate`
// callback, with which a test or a simulation can delay or kill that process. Only `setNote` and the cleanup of
// temporary files skip the gate.

import { useFallback } from '../../../base/failures.ts'
import type { AddRun } from '../../../content/files/add/add-run.ts'
import { diskError, FilesError } from '../../../content/files/errors.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { Attributes } from '../../../content/files/system/disk.ts'
import { FileLayout } from '../../../content/files/unixfs/layout.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import type { FileStat, UserFiles } from '../../../folders/disk/fs/user-files.ts'
import { nameOf, parentOf } from '../../../folders/disk/index/file-index.ts'
import type { Personality } from './personalities.ts'

export interface MemoryNode {
  kind: 'file' | 'link' | 'folder'
  bytes: Uint8Array
  mode: number
  mtimeMs: number
  changedMs: number
  bornMs: number
  id: bigint
  device: number
}

/** What a process needs of `MemoryFiles`. */
export interface MemoryTree {
  readonly capabilities: Capabilities
  readonly capacityBytes: number
  readonly personality: Personality
  readonly notes: Map<string, string | undefined>
  /** Paths that a program has open for writing. */
  readonly openFiles: ReadonlySet<string>
  readonly sqliteLocks: ReadonlySet<string>
  readonly bindMounts: ReadonlySet<string>
  readonly watchers: Set<(path: string, changesEntry: boolean) => void>
  readonly nodes: ReadonlyMap<string, MemoryNode>
  /** The error code for an invalid name. Like `isLocked`, it is enforced only for calls through `UserFiles`. */
  refusalOf(name: string): string | undefined
  isLocked(path: string): boolean
  keyOf(path: string): string
  nodeAt(path: string): MemoryNode | undefined
  statAt(path: string): FileStat | undefined
  namesIn(folder: string): string[]
  deviceOf(path: string): number
  put(path: string, bytes: Uint8Array, options?: { mode?: number; kind?: 'file' | 'link' }): void
  makeFolder(path: string): void
  setAttributes(path: string, attributes: Attributes): void
  rename(from: string, to: string): void
  exchange(a: string, b: string): void
  delete(path: string): void
  sync(path: string): void
}

type Gate = () => Promise<void>
type Writing = Pick<UserFiles, 'write' | 'writeAll' | 'removeLeftovers' | 'setAttributes' | 'sync' | 'syncAll'>
type Inspecting = Pick<UserFiles, 'stat' | 'statAll' | 'list' | 'open' | 'read' | 'readLink'>
type Naming = Pick<UserFiles, 'makeLink' | 'makeFolder' | 'move' | 'moveAll' | 'rename' | 'remove' | 'removeFolder'>

/** A change of directory entries. It fails if one of `paths` is locked or not writable. */
interface NameChange {
  paths: string[]
  /** If the result is falsy, the change is not made. */
  isPossible(): unknown
  apply(): void
}

export function processOf(tree: MemoryTree, gate: Gate): UserFiles {
  return {
    ...writingMethods(tree, gate),
    ...namingMethods(tree, gate),
    ...inspectingMethods(tree),
    capabilities: async () => tree.capabilities,
    exchange: async (a, b) => {
      await gate()
      const isPossible =
        tree.personality.exchanges && tree.nodeAt(a) !== undefined && tree.nodeAt(a)?.device === tree.nodeAt(b)?.device
      if (isPossible) tree.exchange(a, b)
      return isPossible
    },
    mountPoints: async () => new Set(tree.bindMounts),
    inUse: async (paths) => new Set(paths.filter((path) => isOpen(tree, path))),
    lockedBySqlite: async (paths) => tree.sqliteLocks.intersection(new Set(paths)),
    hasExtendedAttributes: async () => false,
    inherit: async () => [],
    note: async (path, name) => tree.notes.get(`${path}\0${name}`),
    setNote: async (path, name, text) => {
      tree.notes.set(`${path}\0${name}`, text)
    },
    add: (run, path) => add(tree, run, path),
    addAll: (run, paths) => Promise.all(paths.map((path) => add(tree, run, path).catch(useFallback))),
    watch: (folder, onChange) => {
      // A watcher stays with its inode, even if another directory takes the path.
      const id = tree.nodeAt(folder)?.id
      const isWatched = (path: string): boolean => path.startsWith(`${folder}/`) && tree.nodeAt(folder)?.id === id
      const watcher = (path: string, changesEntry: boolean): void => {
        if (path === '') onChange(undefined)
        else if (isWatched(path)) onChange(path.slice(folder.length + 1), changesEntry)
      }

      tree.watchers.add(watcher)
      return { isStarting: false, close: () => tree.watchers.delete(watcher) }
    },
  }
}

function inspectingMethods(tree: MemoryTree): Inspecting {
  return {
    stat: async (path) => {
      const refusal = nameRefusal(tree, path)
      if (refusal) throw refusal
      return tree.statAt(path)
    },
    statAll: async (paths) => paths.map((path) => nameRefusal(tree, path) ?? tree.statAt(path)),
    list: async (folder) => {
      requireNode(tree, folder, 'folder')
      return { names: tree.namesIn(folder), misnamed: [] }
    },
    open: async (path) => {
      const { bytes } = requireNode(tree, path, 'file')
      return {
        read: async (offset, length) => bytes.subarray(offset, offset + length),
        [Symbol.asyncDispose]: async () => {},
      }
    },
    read: async (path) => requireNode(tree, path).bytes,
    readLink: async (path) => requireNode(tree, path).bytes,
  }
}

function writingMethods(tree: MemoryTree, gate: Gate): Writing {
  const ownTemporaries = new Set<string>()
  let temporaryCount = 0

  const write = async (path: string, bytes: Uint8Array, attributes: Attributes): Promise<string> => {
    await gate()
    requireWritable(tree, path)

    const usedBytes = tree.nodes.values().reduce((sum, node) => sum + node.bytes.byteLength, bytes.byteLength)
    if (usedBytes > tree.capacityBytes) throw new FilesError('DISK_FULL', 'the disk is full')

    temporaryCount++
    const temporary = `${parentOf(path)}/.new.potluck-1-${String(temporaryCount).padStart(16, '0')}`
    tree.put(temporary, new Uint8Array(bytes))
    tree.setAttributes(temporary, attributes)
    ownTemporaries.add(temporary)
    return temporary
  }

  const syncAll = async (paths: readonly string[]): Promise<void> => {
    if (paths.length > 0) await gate()
    for (const path of paths) tree.sync(path)
  }

  return {
    write: async (path, { reader, cid, signal }, { isSynced = true, ...attributes }, place) => {
      const chunks = await Array.fromAsync(readFile(reader, cid, { signal }))
      const temporary = await write(path, Buffer.concat(chunks), attributes)
      if (isSynced) tree.sync(temporary)

      await place(temporary).finally(() => {
        if (tree.nodeAt(temporary)) tree.delete(temporary)
      })
    },
    writeAll: async (files, place) => {
      const written: (string | Error)[] = []
      for (const { path, bytes, ...attributes } of files) {
        written.push(await write(path, bytes, attributes).catch((error: Error) => error))
      }
      await place(written)
    },
    removeLeftovers: async (folder) => {
      for (const name of tree.namesIn(folder)) {
        const path = `${folder}/${name}`
        if (isTemporary(path) && !ownTemporaries.has(path)) tree.delete(path)
      }
    },
    setAttributes: async (path, attributes) => {
      await gate()
      requireNode(tree, path)
      tree.setAttributes(path, attributes)
    },
    sync: (path) => syncAll([path]),
    syncAll,
  }
}

function namingMethods(tree: MemoryTree, gate: Gate): Naming {
  const change = async ({ paths, isPossible, apply }: NameChange): Promise<boolean> => {
    await gate()
    if (!isPossible()) return false

    for (const path of paths) {
      requireWritable(tree, path)
      requireUnlocked(tree, path)
    }
    apply()
    return true
  }

  const mayRename = (from: string, to: string): boolean => {
    const source = requireNode(tree, from)
    if (source.device !== tree.deviceOf(to)) return false
    const target = tree.nodeAt(to)
    return source.kind !== 'folder' || target === undefined || target === source
  }

  const move = (from: string, to: string): Promise<boolean> =>
    change({
      paths: [from, to],
      isPossible: () => requireNode(tree, from) && !tree.nodeAt(to),
      apply: () => tree.rename(from, to),
    })

  return {
    move,
    moveAll: async (moves) => {
      // For each move: the new stat (null if there is none), undefined if the target existed, or the error.
      const moved: (FileStat | null | undefined | Error)[] = []
      for (const { from, to } of moves) {
        const outcome = await move(from, to).then(
          (isMoved) => (isMoved ? (tree.statAt(to) ?? null) : undefined),
          (error: Error) => error,
        )
        moved.push(outcome)
      }
      return moved
    },
    rename: (from, to) =>
      change({ paths: [from, to], isPossible: () => mayRename(from, to), apply: () => tree.rename(from, to) }),
    remove: async (path) => {
      await change({ paths: [path], isPossible: () => requireNode(tree, path), apply: () => tree.delete(path) })
    },
    makeFolder: (path) =>
      change({ paths: [path], isPossible: () => !tree.nodeAt(path), apply: () => tree.makeFolder(path) }),
    removeFolder: (path) =>
      change({
        paths: [path],
        isPossible: () => requireNode(tree, path, 'folder') && tree.namesIn(path).length === 0,
        apply: () => tree.delete(path),
      }),
    makeLink: async (target, path) => {
      const apply = (): void => tree.put(path, target, { kind: 'link', mode: 0o777 })
      const isMade = await change({ paths: [path], isPossible: () => !tree.nodeAt(path), apply })
      if (!isMade) throw new FilesError('TARGET_EXISTS', `'${path}' is there`)
    },
  }
}

async function add(tree: MemoryTree, run: AddRun, path: string): Promise<Part> {
  const node = requireNode(tree, path, 'file')
  const clone = await run.clone(path, node.bytes.byteLength)
  const layout = new FileLayout(run.profile)
  const { chunkBytes } = run.profile

  // An empty file has one empty leaf.
  for (let at = 0; at === 0 || at < node.bytes.byteLength; at += chunkBytes) {
    const leaf = await run.putLeaf(node.bytes.slice(at, at + chunkBytes), at, path, { clone })
    await run.putAll(layout.add(leaf))
  }

  const { root, done } = layout.finish()
  await run.putAll(done)
  if (tree.nodeAt(path)?.mtimeMs !== node.mtimeMs) throw new FilesError('FILE_CHANGED', `'${path}' changed`)
  return root
}

function isOpen(tree: MemoryTree, path: string): boolean {
  return tree.openFiles.values().some((open) => tree.keyOf(open) === tree.keyOf(path))
}

function requireNode(tree: MemoryTree, path: string, kind?: MemoryNode['kind']): MemoryNode {
  const node = tree.nodeAt(path)
  if (!node || (kind && node.kind !== kind))
    throw new FilesError('NOT_FOUND_PATH', `there is no ${kind ?? 'entry'} '${path}'`)
  if (kind === 'file') requireUnlocked(tree, path)
  return node
}

/** The error for a name that is too long. As on Linux, there is none if the parent directory is missing. */
function nameRefusal(tree: MemoryTree, path: string): Error | undefined {
  if (tree.refusalOf(path) !== 'ENAMETOOLONG') return undefined

  const names = path.split('/')
  const at = names.findIndex((name) => tree.refusalOf(name) === 'ENAMETOOLONG')
  if (at < 0 || !tree.nodeAt(names.slice(0, at).join('/'))) return undefined
  return systemError('ENAMETOOLONG', path)
}

function systemError(code: string, path: string): Error {
  return diskError(Object.assign(new Error(code), { code }), 'use', path)
}

function requireUnlocked(tree: MemoryTree, path: string): void {
  if (tree.isLocked(path)) throw systemError('EBUSY', path)
}

function requireWritable(tree: MemoryTree, path: string): void {
  const refusal = nameRefusal(tree, path)
  if (refusal) throw refusal
  if (tree.refusalOf(nameOf(path)) === 'EINVAL') throw systemError('EINVAL', path)

  const parent = requireNode(tree, parentOf(path), 'folder')
  const isReadOnly = tree.capabilities.modes && (parent.mode & 0o200) === 0
  if (isReadOnly) throw new FilesError('PERMISSION', `the directory of '${path}' is read-only`)
}
