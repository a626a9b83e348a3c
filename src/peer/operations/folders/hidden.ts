// The private folders that this machine cannot read. A new folder could duplicate one of them, so sharing checks for
// them first. They are found in the ledger, the signed history of folders' readers and keys, which every member has.
// The messages about them are in hidden-text.ts.

import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { HiddenFolder } from '../../../api/folder-access.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { folderPrefix } from '../../../folders/registry/definitions.ts'
import { levelIn, readersIn } from '../../../network/rights/state.ts'
import { requireFlag } from '../../ground/folders/arguments.ts'
import { NodeError } from '../../home/errors.ts'
import type { AccessDeps } from '../../kits/recovery-keys.ts'
import { catchUp } from '../../node/catch-up.ts'
import type { Online } from '../../node/online.ts'
import { accessAdvice, possibleNamesake } from './hidden-text.ts'

export function folderHidden({ operations, needOnline, clock }: AccessDeps): PeerFolders['hidden'] {
  return ({ name, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      // Catch up before looking for a name, since a machine that has just joined may not have the ledger yet.
      if (name !== undefined) await catchUp(needOnline(), clock, signal)
      yield* await hiddenFolders(needOnline(), name, { signal })
    })
}

/**
 * Lists the private folders that this machine cannot read; with `name`, only the ones that could have that name. A
 * folder that was granted to this machine is listed until its keys and its record have arrived.
 */
async function hiddenFolders(online: Online, name: string | undefined, options: Abortable): Promise<HiddenFolder[]> {
  const { components, machines, folders } = online
  const { ledger, keys, members } = components
  const isListingAll = name === undefined

  const hidden: HiddenFolder[] = []
  // The names of folders that were plain before they were made private, by ID. They are read when first needed.
  let convertedNames: Map<string, string> | undefined
  const readConvertedNames = () => folders?.convertedNames(options).catch(() => unknownUnlessAborted(options))

  for (const [id, { readers }] of ledger.state.folders) {
    if (!isListingAll && !keys.mayHaveName(id, String(name).normalize('NFC'))) continue

    // Skip the folders that this machine has created or can read, and those that have been removed.
    const granted = levelIn(ledger.state, id, members.self) !== 'none'
    const [creator] = readers.keys() // A folder's first reader is the machine that created it.
    if (granted && creator === members.self) continue

    const definition = await definitionStateOf(components, id, options)
    const isReadable = granted && definition === 'present' && keys.nameOf(id)
    if (definition === 'removed' || isReadable) continue

    const writers = otherWritersOf(components, id)
    if (isListingAll && isLeftover({ definition, granted, writers })) continue

    // If the folder's name is known here, compare it exactly.
    convertedNames ??= await readConvertedNames()
    const knownName = keys.nameOf(id) ?? convertedNames?.get(id)
    const hasOtherName = knownName && !isListingAll && knownName !== name.normalize('NFC')
    if (hasOtherName) continue

    const writerNames = writers.map((peer) => machines.names.get(peer) ?? peer)
    hidden.push({ id, ...(knownName && { name: knownName }), granted, writers: writerNames })
  }

  return hidden
}

/**
 * True for the two kinds of ledger entries that would stay in the full list forever, and that only a check of one name
 * reports. An interrupted `folder share` leaves keys without a folder. And a folder whose writers are all gone stays in
 * the ledger, even after it has been restored as a new folder.
 */
function isLeftover(folder: { definition: DefinitionState; granted: boolean; writers: readonly string[] }): boolean {
  const hasOnlyKeys = folder.definition === 'absent' && !folder.granted
  return hasOnlyKeys || folder.writers.length === 0
}

/** The state of the record that defines a private folder. */
type DefinitionState = 'present' | 'removed' | 'absent' | 'unknown'

async function definitionStateOf(
  components: Online['components'],
  id: string,
  options: Abortable,
): Promise<DefinitionState> {
  const { records } = await components.openVault()
  const record = await records.get(folderPrefix + id, options).then(acceptPartial, () => unknownUnlessAborted(options))
  if (!record) return 'unknown'
  if (record.winner) return 'present'

  // A removed record still has versions (`siblings`), but none of them is a value.
  if (record.siblings.length > 0) return 'removed'
  return record.stale ? 'unknown' : 'absent'
}

function otherWritersOf({ ledger, members }: Online['components'], id: string) {
  return readersIn(ledger.state, id)
    .filter((peer) => peer !== members.self && levelIn(ledger.state, id, peer) === 'write')
    .filter((peer) => !members.isForgotten(peer))
}

/** The result of a lookup that failed. Only an abort is passed on. */
function unknownUnlessAborted({ signal }: Abortable): undefined {
  signal?.throwIfAborted()
  return undefined
}

/**
 * Checks whether a hidden folder may have this name. If so, an empty directory was probably meant to receive it, and is
 * refused with CONFIRMATION_NEEDED. A directory with files, or a folder without a directory, only gets a warning,
 * because programs must still be able to create folders in a cluster that has private ones.
 */
export async function checkNewName(
  { needOnline, clock }: AccessDeps,
  name: string,
  { isEmptyDirectory, yes, signal }: Abortable & { isEmptyDirectory: boolean; yes: boolean | undefined },
): Promise<{ note?: string }> {
  requireFlag('yes', yes)
  if (yes) return {}

  // If members cannot be reached, the check uses the folders that are known here.
  if (isEmptyDirectory) await catchUp(needOnline(), clock, signal).catch(() => signal?.throwIfAborted())
  const hidden = await hiddenFolders(needOnline(), name, { signal })
  if (hidden.length === 0) return {}

  if (isEmptyDirectory)
    throw new NodeError(
      'CONFIRMATION_NEEDED',
      advise`${possibleNamesake(name, hidden)}. ${option('yes')} shares a separate folder`,
    )
  return {
    note: `this is a new folder, and a private folder that this machine cannot read may have the same name. If you meant that one, remove this one with '${commands.folderRm()}', and ${accessAdvice(hidden, name)}`,
  }
}
