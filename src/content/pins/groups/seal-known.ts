// Encrypts (*seals*) the blocks that another machine has added to a private folder's group, if this machine has their
// plaintext: from a pushed edit, or because it computed the directories. Holders then do not depend on the author.
import type { Abortable } from '../../../base/abort.ts'
import { loggedUnlessAborted } from '../../../base/failures.ts'
import type { Entry, Sealing } from '../ports.ts'
import { groupLimits } from './limits.ts'
import { plainEntries } from './live-index.ts'
import { bytesOf } from './manifest.ts'
import type { SetBuilderDeps } from './set-builder.ts'

export async function sealKnown(
  deps: SetBuilderDeps & { sealing?: Sealing },
  added: readonly Entry[],
  options: Abortable,
): Promise<void> {
  const { sealing, readable, store } = deps
  if (!sealing || bytesOf(added) > groupLimits.resealedBytesMax) return

  const lacking = added.filter(({ cid }) => !readable.has(cid))
  const storedPlaintext = plainEntries(deps, lacking)?.filter(({ cid }) => store.has(cid))

  if (!storedPlaintext?.length) return

  // Only log a failure, as when the current key is missing. Holders then fetch the ciphertext as usual.
  await sealing
    .seal(storedPlaintext, options)
    .catch(loggedUnlessAborted(deps.log, 'encrypt local blocks for a group', options.signal))
}
