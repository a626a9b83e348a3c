// Finds the folders that an access key is limited to. The key's `folders` lists each private folder by its ID, and each
// plain (not private) folder by its name. `plainIds` adds the IDs of the plain ones, so that the key gives no access to
// another folder that later takes one of their names.

import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import { FoldersError } from '../../folders/errors.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { idsMeantAt } from '../../folders/registry/definitions.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { invalid } from './naming.ts'
import { isBoundTo, type Known as KeyRecord, type KeyTerms, keyLimits } from './record.ts'

type KeyFolders = Pick<KeyTerms, 'folders' | 'plainIds'>

export const unlimited: KeyFolders = { folders: undefined, plainIds: undefined }

/** Limits a key to the plain folders that exist now. If there are none, the key is not limited. */
export async function presentFolders(folders: AllFolders, options: Abortable): Promise<KeyFolders> {
  const all = requireConclusive(await folders.plain.known(options))
  if (all.length === 0) return unlimited
  if (all.length > keyLimits.foldersMax)
    throw invalid(
      advise`a device can use at most ${keyLimits.foldersMax} folders; choose them with ${option('folders', '--folder')}`,
    )

  return { folders: all.map(({ name }) => name), plainIds: all.flatMap(({ ids }) => ids) }
}

/** Limits a key to the folders that the user has named. Throws REQUEST_INVALID and FOLDER_UNKNOWN. */
export async function foldersNamed(
  folders: AllFolders,
  typedNames: readonly string[],
  options: Abortable,
): Promise<KeyFolders> {
  if (!Array.isArray(typedNames) || typedNames.length === 0 || typedNames.length > keyLimits.foldersMax)
    throw invalid(`a key can be limited to between 1 and ${keyLimits.foldersMax} folders`)

  const namesAndIds = new Set<string>()
  const plainIds: string[] = []
  for (const name of typedNames.map((given) => String(given).normalize('NFC'))) {
    const privateFolder = await folders.privateOf(name, options)
    if (privateFolder) {
      namesAndIds.add(privateFolder.id)
      continue
    }

    if (isPrivateId(name)) throw unknownFolder(name)

    // The user may have given a plain folder's ID instead of its name.
    const plainName = await folders.plainName(name, options)
    if (!plainName) throw unknownFolder(name)

    const record = await folders.plainRecord(plainName, options)
    if (!record) throw unknownFolder(name)

    namesAndIds.add(record.name)
    plainIds.push(...record.ids)
  }

  return { folders: [...namesAndIds], plainIds }
}

function unknownFolder(name: string): FoldersError {
  return new FoldersError(
    'FOLDER_UNKNOWN',
    advise`there is no folder '${name}'; '${commands.folderCreate()}' makes one`,
  )
}

/**
 * Adds `plainIds` to a key from before potluck 0.6.0, which has only names. A folder that was created after the key is
 * left out. Throws if too few members answer.
 */
export async function withPlainIds(
  folders: () => AllFolders,
  known: KeyRecord,
  options: Abortable = {},
): Promise<KeyRecord> {
  const { key, atMs: keyMadeMs } = known
  if (!key.folders || key.plainIds) return known

  const records = await Promise.all(plainNamesOf(known).map((name) => folders().plainRecord(name, options)))
  const plainIds = records.flatMap((record) => idsMeantAt(keyMadeMs, record))

  return { ...known, key: { ...key, plainIds } }
}

/** Says which of a key's folders has been replaced by another of its name, if any is known to be. */
export async function replacementIn(
  folders: () => AllFolders,
  known: KeyRecord,
  options: Abortable,
): Promise<string | undefined> {
  const { id, key, atMs: keyMadeMs } = known
  // A record that cannot be read counts as no replacement. Only an abort is passed on.
  const ignoreUnlessAborted = (): undefined => {
    options.signal?.throwIfAborted()
  }

  for (const name of plainNamesOf(known)) {
    const record = await folders().plainRecord(name, options).catch(ignoreUnlessAborted)
    if (!record || record.isEnded) continue

    const plainIds = key.plainIds ?? idsMeantAt(keyMadeMs, record)
    const isSameFolder = isBoundTo({ id, plainIds }, record.ids)
    if (!isSameFolder) return `it was made for an earlier folder '${name}', and cannot use the present one`
  }

  return undefined
}

function plainNamesOf({ key }: KeyRecord): string[] {
  return key.folders?.filter((folder) => !isPrivateId(folder)) ?? []
}
