// Recognizes files whose content a cloud service has evicted, without opening them. A *placeholder* keeps the file's
// name and size, and reading it downloads the content. Up to macOS 13, iCloud instead replaces `NAME` with a *stub*,
// `.NAME.icloud`.
import { constants, type Stats } from 'node:fs'
import { dirname, toNamespacedPath } from 'node:path'
import { platform } from '../../../base/platform.ts'
import { systemFunction } from './ffi.ts'
import { fileSystemAt } from './mounts.ts'

type Allocation = Pick<Stats, 'mode' | 'size' | 'blocks' | 'dev'>

/** Matches a last segment `.NAME.icloud` and captures NAME, unless that would be `.` or `..`. */
const stubName = /(?<=^|\/)\.(?!\.{1,2}\.icloud$)([^/]+)\.icloud$/

/** The path of the stub for a file: `a/NAME` becomes `a/.NAME.icloud`. */
export const stubOf = (path: string): string => path.replace(/[^/]+$/, '.$&.icloud')

/** The path that a stub stands for; undefined if this is not the name of a stub. */
export function evictedBy(stub: string): string | undefined {
  if (!stub.endsWith('.icloud')) return undefined
  const path = stub.replace(stubName, '$1')
  return path === stub ? undefined : path
}

export const stubBytesMax = 4_096

/** The size of the evicted file. A stub is a binary property list in which that is the only integer. */
export function evictedSize(stub: Uint8Array): number | undefined {
  const bytes = Buffer.from(stub)
  if (bytes.indexOf('bplist00') !== 0 || !bytes.includes('NSURLFileSizeKey')) return undefined

  const integerAt = (at: number, length: number): number =>
    bytes.subarray(at, at + length).reduce((sum, byte) => sum * 256 + byte, 0)

  // The last 32 bytes are a trailer. It locates a table with the offset of each object, which must end just before it.
  const trailer = bytes.length - 32
  const offsetBytes = integerAt(trailer + 6, 1)
  const objectCount = integerAt(trailer + 8, 8)
  const table = integerAt(trailer + 24, 8)
  if (offsetBytes === 0 || table + objectCount * offsetBytes !== trailer) return undefined

  // An object begins with a marker. Its high half is 1 for an integer, and its low half is the log2 of the length.
  for (let index = 0; index < objectCount; index++) {
    const offset = integerAt(table + index * offsetBytes, offsetBytes)
    const marker = integerAt(offset, 1)
    if (marker >> 4 === 1) return integerAt(offset + 1, 2 ** (marker & 0xf))
  }
  return undefined
}

/** Devices on which some file has had allocated blocks. Some FUSE drivers report zero blocks for every file. */
const devicesWithBlocks = new Set<number>()
/** NTFS and APFS can store a file of this size within its metadata, so it may lack blocks and not be a placeholder. */
const inlineBytesMax = 4_096

/**
 * True for a non-empty file without allocated blocks, which is a placeholder or a sparse file. Call it for every `stat`
 * result, because it also fills `devicesWithBlocks`.
 */
export function lacksBlocks({ mode, size, blocks, dev }: Allocation): boolean {
  if (blocks > 0) devicesWithBlocks.add(dev)

  const isFile = (mode & constants.S_IFMT) === constants.S_IFREG
  if (blocks > 0 || size === 0 || !isFile) return false
  return platform.hasPlaceholders || devicesWithBlocks.has(dev)
}

/** Whether a file that `lacksBlocks` is a placeholder. If the system cannot say, a sparse file may be taken for one. */
export async function isPlaceholder(path: string, { size }: Allocation): Promise<boolean> {
  if (platform.hasPlaceholders) return systemCheck()?.(path) ?? size > inlineBytesMax
  return await mayHavePlaceholders(dirname(path))
}

/** True on macOS and Windows, and on Linux for FUSE (cloud drives) and 9P (the disks of Windows in WSL). */
export async function mayHavePlaceholders(directory: string): Promise<boolean> {
  if (platform.hasPlaceholders) return true
  const { type } = await fileSystemAt(directory)
  return type === 'FUSE' || type === '9P'
}

const windows = { invalid: 0xffff_ffff, offline: 0x1000, recallOnDataAccess: 0x40_0000 }
const macos = { bitmapCount: 5, commonFlags: 0x4_0000, noFollow: 1, dataless: 0x4000_0000 }

/**
 * Asks the system whether a file is a placeholder. The call blocks, but a preceding `lstat` has cached the attributes.
 */
const systemCheck = systemFunction((ffi): ((path: string) => boolean) => {
  if (platform.name === 'win32') {
    const { functions } = ffi.dlopen('kernel32.dll', {
      GetFileAttributesW: { arguments: ['pointer'], return: 'uint32' },
    })
    return (path) => {
      const attributes = functions.GetFileAttributesW(Buffer.from(`${toNamespacedPath(path)}\0`, 'utf16le'))
      return attributes !== windows.invalid && (attributes & (windows.offline | windows.recallOnDataAccess)) !== 0
    }
  }

  const { functions } = ffi.dlopen(null, {
    getattrlist: { arguments: ['string', 'pointer', 'pointer', 'uint64', 'uint32'], return: 'int32' },
  })

  // The request is a `struct attrlist`. The answer is a 4-byte length followed by `st_flags`.
  const request = Buffer.from(Uint32Array.of(macos.bitmapCount, macos.commonFlags, 0, 0, 0, 0).buffer)
  const answer = Buffer.alloc(8)
  return (path) => {
    const status = functions.getattrlist(path, request, answer, BigInt(answer.length), macos.noFollow)
    return status === 0 && (answer.readUInt32LE(4) & macos.dataless) !== 0
  }
})
