// Reads the sizes that a dag-pb node declares for its links (Tsize, the size of the whole DAG below a link). They are
// unverified, so they are used only to show progress. Format: https://ipld.io/specs/codecs/dag-pb/spec/

import { fields } from '../../base/protobuf.ts'
import { type Block, codecs } from '../../core/block.ts'

const linkField = 2
const tsizeField = 3

/** The size of the block plus the DAG below it; undefined if the block does not declare it or cannot be decoded. */
export function claimedDagBytes({ cid, bytes }: Block): number | undefined {
  if (cid.code === codecs.raw) return bytes.byteLength
  if (cid.code !== codecs.dagPb) return undefined

  let total = bytes.byteLength
  try {
    for (const field of fields(bytes)) {
      if (field.number !== linkField) continue
      const size = tsizeOf(field.bytes)
      if (size === undefined) return undefined
      total += size
    }
  } catch {
    return undefined
  }
  return total
}

function tsizeOf(link: Uint8Array): number | undefined {
  let size: number | undefined
  for (const { number, value } of fields(link)) if (number === tsizeField) size = value
  return size
}
