// Examines a file sector by sector. A power cut leaves each sector of a newly written file either as it was written or
// filled with zeros, whereas an edit usually produces other bytes.
import type { CID } from 'multiformats/cid'
import { readFile } from '../../../content/files/read/read.ts'
import type { FolderState } from '../../types.ts'
import type { UserFiles } from '../fs/user-files.ts'

const zeroSector = Buffer.alloc(512)
const sectorsPerRead = 2_048

export interface SectorDeps {
  files: UserFiles
  state: Pick<FolderState, 'reader'>
}

/** Whether a file has a sector of only zeros, and whether it has any other sector. */
export async function sectorKinds(
  { files }: SectorDeps,
  fullPath: string,
): Promise<{ hasZeroed: boolean; hasData: boolean }> {
  await using file = await files.open(fullPath)
  let hasZeroed = false
  let hasData = false

  // Stop early once both kinds have been seen.
  let offset = 0
  while (!(hasZeroed && hasData)) {
    const bytes = await file.read(offset, sectorsPerRead * zeroSector.byteLength)
    if (bytes.byteLength === 0) break

    for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength) {
      const sector = bytes.subarray(at, at + zeroSector.byteLength)
      if (sector.every((byte) => byte === 0)) hasZeroed = true
      else hasData = true
    }
    offset += bytes.byteLength
  }

  return { hasZeroed, hasData }
}

/** True if each sector of the file is zeros or, with `allowsIntact`, what was written there. */
export async function hasOnlyZeroedOrWritten(
  { files, state }: SectorDeps,
  fullPath: string,
  written: CID,
  allowsIntact: boolean,
): Promise<boolean> {
  await using file = await files.open(fullPath)

  let offset = 0
  for await (const piece of readFile(state.reader, written)) {
    const bytes = await file.read(offset, piece.byteLength)
    const intactBytes = allowsIntact ? piece : undefined
    if (!isZeroedOrIntact(bytes, intactBytes)) return false

    if (bytes.byteLength < piece.byteLength) break
    offset += piece.byteLength
  }
  return true
}

/** True if each sector of `bytes` is zeros, or equals the same sector of `written`, if that is given. */
function isZeroedOrIntact(bytes: Uint8Array, written: Uint8Array | undefined): boolean {
  for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength) {
    const sector = bytes.subarray(at, at + zeroSector.byteLength)
    if (startsWith(zeroSector, sector)) continue
    if (!written || !startsWith(written.subarray(at), sector)) return false
  }
  return true
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.compare(prefix, bytes.subarray(0, prefix.byteLength)) === 0
}
