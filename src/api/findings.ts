// A finding says which data could not be recovered after which loss, why, and what to do about it. `status` returns the
// findings. Its safety verdict, the problems about content and the checks of `doctor` are all derived from them.
import type { PeerId } from '../core/peer.ts'
import { list, object, optional, type TypeOf, text, word } from './schema.ts'

const remedy = object({
  action: word(
    [
      ...[
        'start',
        'invite',
        'inviteStorage',
        'keepWhole',
        'giveSpace',
        'makePrivate',
        'nameZone',
        'printKit',
        'keepKey',
        'exportKey',
      ],
      ...['replaceKey', 'addAgain', 'restoreVersion', 'restoreHome', 'rejoin', 'repair', 'decide', 'inspect'],
    ] as const,
    'docs/reference/monitoring.md describes each; later releases may add actions',
  ),
  peers: optional(list(text<PeerId>(), 'the machines that the remedy applies to, if they are known')),
})
export type Remedy = TypeOf<typeof remedy>

export const finding = object({
  cause: text(
    'why the data is at risk; docs/reference/monitoring.md lists the causes, and later releases may add some',
  ),
  level: word(
    ['unsafe', 'unchecked', 'unknown', 'pending', 'note'],
    'unsafe and unchecked need action; unknown and pending resolve without action; a note is an exception to "safe"',
  ),
  subject: word(
    ['files', 'changes', 'versions', 'pins', 'locks', 'key'],
    'what could not be recovered; `changes` are edits that are not shared yet',
  ),
  loss: word(
    ['none', 'machine', 'zone'],
    'the loss that would make the data unrecoverable; `none` if the data is already unavailable',
  ),
  folder: optional(text()),
  message: text(),
  remedy: optional(remedy),
  mend: optional(text('the remedy as a sentence')),
})
export type FindingInfo = TypeOf<typeof finding>
