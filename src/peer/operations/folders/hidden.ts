// The private folders that this machine cannot read. A new folder could duplicate one of them, so sharing checks for
// them first. They are found in the ledger, the signed history of folders' readers and keys, which every member has.
// The messages about them are in hidden-text.ts.

import * as commands from '../../../advice/commands.ts'
import type { HiddenFolder } from '../../../api/folder-access.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { folderPrefix } from '../../../folders/registry/definitions.ts'
import { levelIn, readersIn } from '../../../network/rights/state.ts'
import { NodeError } from '../../home/errors.ts'
import { catchUp } from '../../node/catch-up.ts'
import type { Online } from '../../node/online.ts'
import type { AccessDeps } from './access.ts'
import { requireFlag } from './arguments.ts'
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
async function hiddenFolders(
  { components, machines, folders }: Online,
  name: string | undefined,
  options: Abortable,
): Promise<HiddenFolder[]> {
  const { ledger, keys, members } = components
  const unknownUnlessAborted = (): undefined => {
    options.signal?.throwIfAborted()
    return undefined
  }

  const hidden: HiddenFolder[] = []
  let convertedNames: Map<string, string> | undefined

  for (const [id, { readers }] of ledger.state.folders) {
    if (name !== undefined && !keys.mayHaveName(id, String(name).normalize('NFC'))) continue

    const granted = levelIn(ledger.state, id, members.self) !== 'none'
    const [creator] = readers.keys()
    if (granted && creator === members.self) continue

    // Read the record that defines the folder. Its `siblings` are its concurrent values; a removed one has no `winner`.
    const { records } = await components.openVault()
    const definition = await records.get(folderPrefix + id, options).then(acceptPartial, unknownUnlessAborted)
    const isRemoved = definition && definition.siblings.length > 0 && !definition.winner
    const isReadable = granted && definition?.winner && keys.nameOf(id)
    if (isRemoved || isReadable) continue

    // An interrupted `folder share` leaves keys without a folder. A check of one name stays cautious about those.
    const lacksDefinition = definition?.siblings.length === 0 && !definition.stale
    if (lacksDefinition && !granted && name === undefined) continue

    const writers = readersIn(ledger.state, id)
      .filter((peer) => peer !== members.self && levelIn(ledger.state, id, peer) === 'write')
      .filter((peer) => !members.isForgotten(peer))
    // When listing all folders, skip one that no other machine can write to. Such a folder stays in the ledger even
    // after a kit has restored it as a new folder, so it would be listed forever.
    if (name === undefined && writers.length === 0) continue

    convertedNames ??= await folders?.convertedNames(options).catch(unknownUnlessAborted)
    const knownName = keys.nameOf(id) ?? convertedNames?.get(id)
    const hasOtherName = knownName && name !== undefined && knownName !== name.normalize('NFC')
    if (hasOtherName) continue

    hidden.push({
      id,
      ...(knownName && { name: knownName }),
      granted,
      writers: writers.map((peer) => machines.names.get(peer) ?? peer),
    })
  }

  return hidden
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
    throw new NodeError('CONFIRMATION_NEEDED', `${possibleNamesake(name, hidden)}. --yes shares a separate folder`)
  return {
    note: `this is a new folder, and a private folder that this machine cannot read may have the same name. If you meant that one, remove this one with '${commands.folderRm()}', and ${accessAdvice(hidden, name)}`,
  }
}
