// Translates the requests of FUSE into calls of the file system, and its errors into error numbers. `innerPath`
// converts a path from the kernel into a path in the folder.

import { constants } from 'node:fs'
import { constants as system } from 'node:os'
import type Fuse from 'fuse-napi'
import { codeOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import { errno } from './errno.ts'
import type { FileSystem } from './file-system.ts'
import type { Inode } from './inode.ts'
import { mountLimits } from './limits.ts'
import type { OpenFlags } from './path-operations.ts'
import { nameOf } from './paths.ts'
import type { Attributes } from './protocol.ts'
import { isReplacement } from './replaced.ts'
import { ShortNames } from './short-names.ts'

type Callback<T> = (code: number, value?: T) => void
type Operations = Fuse.CommonOperations
export type TimeMarks = Pick<typeof Fuse, 'UTIME_NOW' | 'UTIME_OMIT'>

const typeBits = { file: constants.S_IFREG, folder: constants.S_IFDIR, link: constants.S_IFLNK }
const uid = process.getuid?.() ?? 0
const gid = process.getgid?.() ?? 0
/** The flag RENAME_NOREPLACE, the only one that is supported. */
const renameNoReplace = 1
const blockBytes = 4096
const errorNumbers: Record<string, number | undefined> = system.errno

/** FUSE expects negative error numbers. An unknown error becomes EIO. */
const errorNumberOf = (error: unknown): number => -(errorNumbers[codeOf(error) ?? ''] ?? system.errno.EIO)

/** Runs `work`, and passes its result or its error to FUSE's callback. */
async function answer<T>(done: Callback<T>, work: () => T | Promise<T>): Promise<void> {
  let value: T
  try {
    value = await work()
  } catch (error) {
    return done(errorNumberOf(error))
  }
  done(0, value)
}

export function fuseOperations(fs: FileSystem, marks: TimeMarks): Fuse.OPERATIONS {
  const { names, files } = fs
  const shortNames = new ShortNames(fs.overlay)
  const { inner: innerPath } = shortNames
  // Without a path, the file is identified by its handle.
  const setAttributes = async (
    path: string | null,
    handle: Fuse.FileHandle,
    changes: Parameters<typeof names.setAttributes>[1],
  ) => {
    if (path === null) return names.setAttributes(files.inodeOf(Number(handle)), changes)
    return names.use(await innerPath(path), (inode) => names.setAttributes(inode, changes))
  }

  return {
    ...pathOperations(fs, shortNames),
    ...handleOperations(fs),
    ...directoryOperations(shortNames),
    // Turn asynchronous reads off. They share a short kernel queue, so a few reads that wait for a sleeping machine
    // would block all others.
    initWithConfig: (_, done) => done(0, { asyncRead: false }),
    createWithFlags: (path, mode, flags, done) =>
      answer(done, async () => names.create(await innerPath(path), mode & 0o7777, flagsOf(flags))),
    read: (_, handle, bytes, length, offset, done) =>
      files.read(Number(handle), bytes.subarray(0, length), Number(offset)).catch(errorNumberOf).then(done),
    write: (_, handle, bytes, length, offset, done) =>
      files.write(Number(handle), bytes.subarray(0, length), Number(offset)).catch(errorNumberOf).then(done),
    renameWithFlags: (from, to, flags, done) =>
      answer(done, async () => {
        if (flags & ~renameNoReplace) throw errno('EINVAL')
        // This mount requests such a rename itself, to hide an open file that has a newer version (replaced.ts).
        if (isReplacement(to)) return fs.replaced.rename(await innerPath(from), await innerPath(to))
        return names.rename(await innerPath(from), await innerPath(to), { replaces: flags === 0 })
      }),
    chmodWithHandle: (path, handle, mode, done) =>
      answer(done, () => setAttributes(path, handle, { mode: mode & 0o7777 })),
    // The kernel has checked the permission. The new owner is ignored, because a folder does not store who owns a file.
    chownWithHandle: (path, handle, _owner, _group, done) => answer(done, () => setAttributes(path, handle, {})),
    utimensWithHandle: (path, handle, atime, mtime, done) =>
      answer(done, () =>
        setAttributes(path, handle, timesOf({ atimeMs: atime, mtimeMs: mtime }, marks, fs.clock.nowMs())),
      ),
  }
}

const dotEntries = ['.', '..'].map((name): [string, { type: 'folder' }] => [name, { type: 'folder' }])

/** An open directory is listed once, when its first page is read. Later pages come from that listing. */
function directoryOperations(shortNames: ShortNames): Pick<Fuse.OPERATIONS, 'opendir' | 'readdirPaged' | 'releasedir'> {
  const directories = new Map<number, { path: string; entries: [string, Pick<Attributes, 'type'>][] }>()
  let lastHandle = 0

  return {
    opendir: (path, _, done) => {
      const handle = ++lastHandle
      directories.set(handle, { path, entries: [] })
      done(0, handle)
    },
    readdirPaged: async (_, handle, offset, done) => {
      const open = directories.get(Number(handle))!
      const from = Number(offset)
      if (from === 0) {
        const listing = await shortNames.list(await shortNames.inner(open.path))
        open.entries = [...dotEntries, ...listing]
      }

      const page = open.entries.slice(from, from + mountLimits.namesPerRequest)
      const listed = page.map(([name]) => name)
      const types = page.map(([, { type }]) => ({ mode: typeBits[type] }))
      // Each entry's offset is that of the next one.
      const offsets = page.map((_, at) => from + at + 1)
      done(0, listed, types, offsets)
    },
    releasedir: (_, handle, done) =>
      answer(done, () => {
        directories.delete(Number(handle))
      }),
  }
}

function pathOperations({ names, files, room }: FileSystem, { inner: innerPath }: ShortNames): Operations {
  return {
    getattr: (path, done) =>
      innerPath(path!)
        .then((found) => names.stat(found))
        .then(
          (inode) => {
            if (!inode) return done(-system.errno.ENOENT)
            // A file that was deleted while open has only a hidden name, which does not count as a link.
            const hasName = !files.unnamed.has(nameOf(path!))
            return done(0, statOf(inode, hasName))
          },
          (error: unknown) => done(errorNumberOf(error)),
        ),
    readlink: (path, done) => answer(done, async () => names.readLink(await innerPath(path))),
    open: (path, flags, done) => answer(done, async () => names.open(await innerPath(path), flagsOf(flags))),
    truncate: (path, size, done) =>
      answer(done, async () => names.use(await innerPath(path!), (inode) => files.truncate(inode, Number(size)))),
    mkdir: (path, mode, done) =>
      answer(done, async () => names.make(await innerPath(path), { type: 'folder', mode: mode & 0o7777 })),
    symlink: (target, path, done) =>
      answer(done, async () => names.make(await innerPath(path), { type: 'link', mode: 0o777, target })),
    unlink: (path, done) => answer(done, async () => names.remove(await innerPath(path))),
    rmdir: (path, done) => answer(done, async () => names.remove(await innerPath(path), { isDirectory: true })),
    link: (from, to, done) => answer(done, async () => names.link(await innerPath(from), await innerPath(to))),
    // Special files are refused. For regular files, libfuse calls `create` instead.
    mknod: (_path, _mode, _device, done) => done(-system.errno.EPERM),
    statfs: (_, done) =>
      answer(done, async () => {
        const { totalBytes, freeBytes } = await room.space()
        const blocks = Math.floor(totalBytes / blockBytes)
        const bfree = Math.floor(freeBytes / blockBytes)
        return { bsize: blockBytes, frsize: blockBytes, blocks, bfree, bavail: bfree, namemax: limits.nameBytesMax }
      }),
  }
}

function handleOperations({ names, files }: FileSystem): Operations {
  return {
    fgetattr: (_, handle, done) =>
      answer(done, () => {
        const inode = files.inodeOf(Number(handle))
        return statOf(inode, inode.place !== undefined)
      }),
    ftruncate: (_, handle, size, done) =>
      answer(done, () => files.truncate(files.inodeOf(Number(handle)), Number(size))),
    flush: (_, handle, done) => answer(done, () => files.flush(Number(handle))),
    fsync: (_path, _isDataOnly, handle, done) => answer(done, () => files.sync(Number(handle))),
    fsyncdir: (_path, _isDataOnly, _handle, done) => answer(done, () => files.sync()),
    release: (_, handle, done) => answer(done, () => names.release(Number(handle))),
  }
}

function statOf({ type, mode, atimeMs, mtimeMs, ctimeMs, content }: Inode, hasName: boolean): Fuse.Stats {
  const size = content.sizeBytes
  const blocks = Math.ceil(content.sizeBytes / 512)
  const nlink = Number(hasName)
  return { mode: typeBits[type] | mode, uid, gid, size, blocks, nlink, atime: atimeMs, mtime: mtimeMs, ctime: ctimeMs }
}

function flagsOf(flags: number): OpenFlags {
  const has = (flag: number): boolean => (flags & flag) !== 0
  const isWriter = has(constants.O_WRONLY | constants.O_RDWR)
  return { isWriter, truncates: has(constants.O_TRUNC), isExclusive: has(constants.O_EXCL) }
}

function timesOf(times: Record<string, Fuse.Timespec>, marks: TimeMarks, nowMs: number): Record<string, number> {
  const msOf = ({ seconds, nanoseconds }: Fuse.Timespec): number => {
    const ms =
      nanoseconds === marks.UTIME_NOW ? Math.floor(nowMs) : Number(seconds) * 1e3 + Math.floor(nanoseconds / 1e6)
    if (!Number.isSafeInteger(ms)) throw errno('EINVAL')
    return ms
  }

  const given = Object.entries(times).filter(([, { nanoseconds }]) => nanoseconds !== marks.UTIME_OMIT)
  return Object.fromEntries(given.map(([name, time]) => [name, msOf(time)]))
}
