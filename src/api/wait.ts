// The operation that waits until a peer has finished its work, and the reasons why work is unfinished. Reasons are
// typed data; src/peer/health/wait/text.ts turns them into sentences.
import type { PeerId } from '../core/peer.ts'
import { finding } from './findings.ts'
import { type OptionsOf, operation } from './operation.ts'
import { count, list, nullable, object, optional, quantity, type TypeOf, text, word } from './schema.ts'

export const waitReason = object({
  kind: word(
    [
      ...['joining', 'asking', 'unreached', 'excluded', 'failed', 'voting'],
      ...['paused', 'directory', 'revoked', 'foreign', 'arriving', 'merging', 'unmerged'],
      ...['scanning', 'changing', 'unshareable', 'localChanges', 'writing', 'unwritten', 'full', 'deselecting'],
      ...['held', 'staged'],
      ...['copying', 'holding', 'away', 'room', 'failing', 'untracked', 'lost'],
      ...['unfinished', 'abandoned'],
    ] as const,
    'docs/reference/scripting.md describes each',
  ),
  folder: optional(text()),
  pin: optional(text('CID')),
  peers: optional(list(text<PeerId>(), 'the machines being waited for')),
  files: optional(count()),
  bytes: optional(count()),
  paths: optional(list(text(), 'the first few of the affected files')),
  copies: optional(count('proven copies on online machines')),
  wanted: optional(count('requested copies')),
  why: optional(text('an error message')),
})
export type WaitReason = TypeOf<typeof waitReason>

const settledFolder = object({
  name: text(),
  path: nullable(text(), 'null if the folder has no directory on this machine'),
  cid: nullable(text(), 'CID of the content; null while the folder is empty'),
  files: count(),
  copies: count('proven copies of the least-replicated block'),
})
export type SettledFolder = TypeOf<typeof settledFolder>

const settled = object({
  folders: list(settledFolder),
  pins: count('pins that were checked'),
  findings: optional(list(finding, 'what is unsafe although all possible work is done, as in `status`')),
})
export type Settled = TypeOf<typeof settled>

/** Throws FOLDER_UNKNOWN, or UNSETTLED with the unfinished work in the error's `reasons`. */
export const wait = operation({
  path: 'wait',
  summary: 'Wait until local changes are shared, known changes are written and all possible copies are proven',
  allows: 'write',
  options: {
    folder: optional(text('only this folder; default: all open folders and all pins')),
    timeoutMs: optional(
      quantity('duration', 'fail with the reasons after this time; default: wait while work goes on'),
    ),
  },
  result: settled,
})
export type WaitOptions = OptionsOf<typeof wait>
