// Validates the header of the catalog's file before LMDB maps it into memory. Once the file is mapped, a corrupt header
// or a truncated file kills the process with a signal. The first two pages are meta pages, which are written
// alternately and point to the roots of the B-trees. Only those pages and the roots are checked here; LMDB reports
// deeper damage when it reaches it.
//
// Source: MDB_meta, MDB_db and the page header in lmdb's mdb.c, format 2, on machines of 64 bits.
import { type FileHandle, open } from 'node:fs/promises'
import { codeOf } from '../../base/errors.ts'

const magic = 0xbeefc0de
const formatVersion = 2
/** A page begins with its number, its transaction and its flags. */
const headerBytes = 24
const headBytes = headerBytes + 136
/** The largest page number, which LMDB uses as the root of an empty tree. */
const noPage = 2n ** 64n - 1n
/** Where the flags are in a page header, and the flags of a branch page and of a leaf page. */
const flagsAt = 18
const branchOrLeaf = [1, 2]
/** The offsets of the fields of a meta page, after the page header. */
const metaAt = { magic: 0, version: 4, pageBytes: 24, freeRoot: 64, mainRoot: 112, lastPage: 120, transaction: 128 }

interface Head {
  pageBytes: number
  roots: bigint[]
  lastPage: bigint
  transaction: bigint
}

/**
 * Describes the damage to the file; undefined if none is found or the file does not exist. A file that ends before its
 * last page is extended with zeros: that page may be unused, and otherwise LMDB reports an error on reading it.
 */
export async function headProblem(path: string): Promise<string | undefined> {
  try {
    await using file = await open(path, 'r+')
    const { size } = await file.stat()
    if (size === 0) return undefined

    // The second meta page is found by the page size in the first. The one with the later transaction is current.
    const first = await readHead(file, 0)
    const second = first && (await readHead(file, first.pageBytes))
    if (!first || second?.pageBytes !== first.pageBytes) return 'its first pages are damaged'

    const { pageBytes, roots, lastPage } = first.transaction > second.transaction ? first : second
    const pageCount = BigInt(Math.floor(size / pageBytes))
    for (const root of roots) {
      if (root === noPage) continue
      if (root >= pageCount) return 'its end is missing'
      if (!(await isTreePage(file, root, pageBytes))) return 'a root of its trees is damaged'
    }

    // Only a few pages at the end can be unused, so a much shorter file has been truncated.
    if (lastPage >= 2n * pageCount) return 'most of it is missing'
    if (lastPage >= pageCount) await file.truncate(Number(lastPage + 1n) * pageBytes)
    return undefined
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}

/** True if the page's stored number matches its position, and it is a branch or leaf page. */
async function isTreePage(file: FileHandle, page: bigint, pageBytes: number): Promise<boolean> {
  const { buffer } = await file.read(Buffer.alloc(headerBytes), 0, headerBytes, Number(page) * pageBytes)
  return buffer.readBigUInt64LE(0) === page && branchOrLeaf.includes(buffer.readUInt16LE(flagsAt))
}

async function readHead(file: FileHandle, at: number): Promise<Head | undefined> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(headBytes), 0, headBytes, at)
  if (bytesRead < headBytes) return undefined

  const page = buffer.subarray(headerBytes)
  if (page.readUInt32LE(metaAt.magic) !== magic) return undefined
  // The upper half of the version holds flags.
  if (page.readUInt16LE(metaAt.version) !== formatVersion) return undefined

  const pageBytes = page.readUInt32LE(metaAt.pageBytes)
  const isPowerOfTwo = (pageBytes & (pageBytes - 1)) === 0
  if (pageBytes < 256 || pageBytes > 65_536 || !isPowerOfTwo) return undefined

  return {
    pageBytes,
    roots: [page.readBigUInt64LE(metaAt.freeRoot), page.readBigUInt64LE(metaAt.mainRoot)],
    lastPage: page.readBigUInt64LE(metaAt.lastPage),
    transaction: page.readBigUInt64LE(metaAt.transaction),
  }
}
