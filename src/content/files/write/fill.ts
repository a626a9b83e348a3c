// Fills a file with content whose blocks arrive in any order. Each block is written as soon as it arrives.
import type { CID } from 'multiformats/cid'
import { type Block, codecs } from '../../../core/block.ts'
import type { BeforeWrite, BlockReader, Using } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { Lanes } from '../lanes.ts'
import { fileIoLimits } from '../limits.ts'
import { fileOf, type Leaf, leavesOf } from '../read/read.ts'
import type { NewFile } from './new-file.ts'

/** A leaf takes one lane for each such part of its size, so the lanes limit both the leaves and the bytes in flight. */
const laneBytes = fileIoLimits.fileBytesInFlightMax / fileIoLimits.leavesInFlightMax

export interface FillOptions extends Using {
  /** Called for each leaf once it is in the file. */
  onWritten?: (part: Leaf) => void
  beforeWrite?: BeforeWrite | undefined
}

/**
 * Resolves when the whole file is written. Throws IS_DIRECTORY, NOT_FILE, DAG_INVALID, and what the reader and the disk
 * throw.
 */
export async function fillFrom(
  reader: BlockReader,
  root: CID,
  file: NewFile,
  { onWritten, beforeWrite, isKept, skipsLacking, ...options }: FillOptions = {},
): Promise<void> {
  await using lanes = new Lanes(fileIoLimits.leavesInFlightMax, options)
  const { signal } = lanes

  const onExtraBytes = (bytes: number): void => {
    lanes.laneCount = fileIoLimits.leavesInFlightMax + Math.floor(bytes / laneBytes)
  }

  // `reader.use`, if there is one, can pass a block on without storing it.
  const withBlock = async (cid: CID, work: (block: Block) => Promise<void>) => {
    if (reader.use) await reader.use(cid, work, { signal, isKept, skipsLacking, onExtraBytes })
    else await work(await reader.get(cid, { signal }))
  }

  // Raw leaves come without their bytes, and are fetched only if a resumed file does not have them yet.
  const writeLeaf = async (leaf: Leaf) => {
    const writeFetched = async (block: Block): Promise<void> => {
      if (beforeWrite) await beforeWrite(leaf.length)
      await writeRawLeaf(file, leaf, block)
    }

    if (leaf.bytes) {
      if (beforeWrite) await beforeWrite(leaf.length)
      await file.write(leaf.offset, leaf.bytes)
    } else if (!(await file.has(leaf))) await withBlock(leaf.cid, writeFetched)
    onWritten?.(leaf)
  }

  // Knowing its final size lets the file leave holes for runs of zeros.
  if (root.code === codecs.dagPb) {
    const rootBlock = await reader.get(root, { signal })
    file.sizeBytes = fileOf(rootBlock).sizeBytes
  }

  for await (const leaf of leavesOf(reader, root, { skipRaw: true, signal })) {
    const width = Math.max(1, Math.ceil(leaf.length / laneBytes))
    await lanes.start(() => writeLeaf(leaf), { width })
  }
  await lanes.idle()
}

async function writeRawLeaf(file: NewFile, { cid, offset, length }: Leaf, block: Block): Promise<void> {
  if (block.bytes.byteLength !== length)
    throw new FilesError('DAG_INVALID', `block ${cid} does not contain the expected ${length} bytes of file data`)
  await file.write(offset, block.bytes, { isAligned: block.memory !== undefined })
}
