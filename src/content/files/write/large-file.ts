// Writes a file of many blocks as they arrive, and resumes a partial file from an earlier attempt. If the locations of
// its blocks, called pieces, are recorded (written-pieces.ts), the blocks are not also kept in the store.
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Leaf } from '../read/read.ts'
import { type FillOptions, fillFrom } from './fill.ts'
import type { NewFile } from './new-file.ts'
import type { HalfWritten, PiecesOfFile } from './piece-recorders.ts'
import { fillWhole, type WholeOptions } from './temporary.ts'
import type { WrittenPieces } from './written-pieces.ts'

export interface LargeFile {
  cid: CID
  sizeBytes: number
  path: string
  /** The partial file that an earlier attempt left, if any. */
  earlier: HalfWritten | undefined
}

/** Throws what `fillFrom` and `fillWhole` throw. After a failure, the temporary file is kept if it can be resumed. */
export async function writeLarge(
  { reader, random, pieces: writtenPieces }: { reader: BlockReader; random: Random; pieces: WrittenPieces | undefined },
  { cid: root, sizeBytes, path, earlier }: LargeFile,
  options: WholeOptions,
  fillOptions: FillOptions,
): Promise<void> {
  const begun = earlier && { path: earlier.path, sizeBytes }
  // Created by `fill`, once the file's temporary path is known.
  let recorder: PiecesOfFile | undefined

  const fill = async (file: NewFile) => {
    const resumed = file.isBegun ? earlier : undefined
    recorder = writtenPieces?.begin({ root, path: file.temporary, target: path }, resumed)

    const onWritten = (leaf: Leaf) => {
      recorder?.wrote(leaf)
      fillOptions.onWritten?.(leaf)
    }
    await fillFrom(reader, root, file, { ...fillOptions, isKept: !recorder, onWritten })
  }
  const staysAfter = (error: unknown) => recorder?.areAny === true && isResumableAfter(error)

  try {
    await fillWhole({ random }, path, fill, { ...options, begun, staysAfter })
    await recorder?.placed()
  } catch (error) {
    await recorder?.end()
    throw error
  }
}

function isResumableAfter(error: unknown): boolean {
  const code = codeOf(error)
  return code !== 'DISK_FULL' && code !== 'DAG_INVALID' && code !== 'WITHHELD'
}
