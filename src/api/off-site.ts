// The part of `status` about copies in a second zone: which content has none and why, and which zones do not count.
// Each cause comes with a message for users, so that the CLI and the page use the same wording.
import type { PeerId } from '../core/peer.ts'
import { count, flag, list, object, optional, type TypeOf, text, word } from './schema.ts'

const missing = object({
  folder: optional(text('absent for pins, and for folders whose names this machine does not know')),
  kind: word(['folder', 'pin']),
  count: count('number of folders or pins'),
  cause: word(
    ['plain', 'excluded', 'single', 'room', 'failing', 'zones', 'away', 'copying'],
    'why the machines of other zones have no copy. plain: they are all storage machines, and the content is not private; excluded: they keep no copies of this content; single: only one copy is wanted; room: they are full; failing: they fail to prove their copy; zones: unnamed or misspelled zones take the copies; away: they do not answer; copying: the copy is being made',
  ),
  accepted: flag('the missing copy does not count against `safety`, because the user chose it or could not change it'),
  message: text(),
  mend: optional(text('suggested fix')),
})
export type OffSiteLack = TypeOf<typeof missing>

const warning = object({
  kind: word(['unnamed', 'case', 'unreported']),
  peers: list(text<PeerId>(), 'the machines that the warning concerns'),
  message: text(),
  mend: text('suggested fix'),
})
export type ZoneWarning = TypeOf<typeof warning>

export const offSite = object(
  {
    zones: list(text(), 'the zones that can keep copies; names that differ only in case count as one zone'),
    missing: list(missing, 'what has no proven copy in a second zone; empty while there is only one zone'),
    warnings: list(warning),
  },
  'present if the cluster has a second zone or a storage machine',
)
export type OffSite = TypeOf<typeof offSite>
