// What a holder sends to whoever shows a recovery key: one stream of frames with a folder's ciphertext. The visitor asks for
// nothing, so it cannot ask for anything else.
import { limits } from '../../core/limits.ts'
import { bytes, count, flag, list, message, peerId, row, rows, type TypeOf } from '../../core/shapes.ts'
import { ledgerLimits } from '../../rights/limits.ts'
import { invalid } from '../errors.ts'

export const recoveryService = '/potluck/recovery/1'

const sealedRecord = bytes('record', limits.recordValueBytesMax)

const frame = rows('frame', 'kind', {
  /** The key is not one of a folder here, or the machine that printed it was revoked. */
  refused: { isRevoked: flag },
  /** The statement that made the folder. */
  folder: { statement: bytes('statement', ledgerLimits.statementBytesMax) },
  /** Keys, sealed for the recovery key. */
  envelope: { sealed: bytes('envelope', ledgerLimits.statementBytesMax) },
  /** Its definition and retention period, and the heads of its writers. */
  records: {
    definitions: list('list of records', sealedRecord, limits.recordSiblingsHeldMax),
    retentions: list('list of records', sealedRecord, limits.recordSiblingsHeldMax),
  },
  head: { head: row('head', { peer: peerId, sealed: sealedRecord }) },
  /** `isLast`: the last of its group, which is a state if the group has one. */
  block: { sealed: bytes('block', limits.blockBytesMax), isLast: flag },
  end: { absent: count('number of blocks') },
})
export type RecoveryFrame = TypeOf<typeof frame>

export const frameBytesMax = 2 * limits.blockBytesMax
export const recoveryFrames = message(frame, { bytesMax: frameBytesMax, refuse: invalid })
