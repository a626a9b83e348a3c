// The wire format of a recovery: one stream of frames in which a holder sends a folder's ciphertext.
//
// A *recovery key* restores one private folder, so a client with such a key sends no request. A *kit* restores several,
// so a client with a kit first names a folder, or asks for a *survey*: a description of all folders, without content.
//
// For one folder, the holder sends `folder`, the `envelope` frames, `records`, the `head` frames, the `block` frames
// and `end`. For a survey, it sends the ledger (the signed history of roles and keys) as `statement` frames, then each
// folder's `records`, `head` and `holding` frames, and `end`.
//
// A *state* is one version of the whole folder. A *group* is a list of its blocks that is replicated as a unit.

import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { ByteReader } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { Channel } from '../../core/ports.ts'
import { labelBytes } from '../../core/sealed.ts'
import { bytes, count, flag, list, maybe, message, peerId, row, rows, type TypeOf, text } from '../../core/shapes.ts'
import { ledgerLimits } from '../../network/rights/limits.ts'
import { invalid } from '../errors.ts'
import { privateLimits } from './limits.ts'

export const recoveryService = '/potluck/recovery/1'
export const kitService = '/potluck/kit/1'

const folderId = text('folder', limits.folderWriterCharactersMax)
export const kitRequestBytesMax = 1_024
/** `isDrill`: the holder checks that the blocks are on its disk. */
export const kitRequests = message(
  row('request', { kit: text('ID', 16), folder: maybe(folderId), isDrill: maybe(flag) }),
  {
    bytesMax: kitRequestBytesMax,
    refuse: invalid,
  },
)

const sealedRecord = bytes('record', limits.recordValueBytesMax)
const sealedRecords = list('list of records', sealedRecord, limits.recordSiblingsHeldMax)

const frame = rows('frame', 'kind', {
  /** The key belongs to no folder here, or the kit or the machine that printed the key was revoked. */
  refused: { isRevoked: flag },
  /** The ledger statement that created the folder. */
  folder: { statement: bytes('statement', ledgerLimits.statementBytesMax) },
  /** Keys, sealed for the recovery key. */
  envelope: { sealed: bytes('envelope', ledgerLimits.statementBytesMax) },
  /** The folder's definition and settings. Potluck 0.2.0 sends only the first two lists. */
  records: {
    definitions: sealedRecords,
    /** How long earlier versions are kept. */
    retentions: sealedRecords,
    /** Whether the folder, as a bucket, answers reads without a majority. */
    reads: maybe(sealedRecords),
    isRemoved: flag,
    /**
     * The holder may have states of the folder that no machine has announced in a head yet. This lists their labels
     * (encrypted hashes), and replaces that holder's earlier list. It comes in an otherwise empty `records` frame.
     */
    ungrouped: maybe(
      row('states', {
        peer: peerId,
        labels: list('list of labels', bytes('label', labelBytes), limits.membersMax + 1),
      }),
    ),
  },
  /** The record in which a machine announces its latest state of the folder. */
  head: { head: row('head', { peer: peerId, sealed: sealedRecord }) },
  /** One encrypted block. The holder sends the blocks group by group. */
  block: {
    sealed: bytes('block', limits.blockBytesMax),
    /** Marks the last block of a group. If the group names a state of the folder, this is that state's root block. */
    isLast: flag,
    /** Set only for a state that a lock protects from deletion: the time at which the holder received it. */
    lockedMs: maybe(count('time')),
  },
  /** `absent` is above 0 if the holder could not send every block. */
  end: { absent: count('number of blocks') },
  /** One statement of the ledger. */
  statement: { statement: bytes('statement', ledgerLimits.statementBytesMax) },
  /** Which of a folder's groups the holder has. */
  holding: {
    folder: folderId,
    groups: list(
      'list of groups',
      row('group', { manifest: text('CID', limits.cidCharactersMax), isHeld: flag }),
      2 ** 16,
    ),
    keyIds: list('list of keys', text('key ID', 32), ledgerLimits.statementsMax),
    hasLocks: flag,
    /**
     * `hasTrash`: some groups are in the trash. `hasGaps`: some groups name blocks that no machine had. Potluck 0.3.0
     * sends neither.
     */
    hasTrash: maybe(flag),
    hasGaps: maybe(flag),
  },
})
export type RecoveryFrame = TypeOf<typeof frame>

const frameBytesMax = 2 * limits.blockBytesMax
export const recoveryFrames = message(frame, { bytesMax: frameBytesMax, refuse: invalid })

export type NextFrame = () => Promise<RecoveryFrame>

/** The returned function throws FOLDER_INVALID, TIMED_OUT, and what the channel throws. */
export function framesOf(
  channel: Channel,
  { clock, signal, bytesMax = Number.POSITIVE_INFINITY }: Abortable & { clock: Clock; bytesMax?: number | undefined },
): NextFrame {
  let readBytes = 0
  const read = (signal: AbortSignal): ReturnType<Channel['read']> => channel.read({ signal })
  const reader = new ByteReader(() =>
    withDeadline(clock, privateLimits.holderSilenceMs, "the holder's answer", read, { signal }),
  )

  return async () => {
    const bytes = await reader.frame(frameBytesMax, { signal })
    if (!bytes) throw invalid('a stream that ends too early')

    readBytes += bytes.byteLength
    if (readBytes > bytesMax) throw invalid('too long a stream')
    return recoveryFrames.decode(bytes)
  }
}
