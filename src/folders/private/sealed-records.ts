// One private folder's view of the vault, the cluster's store of records for private folders. It encrypts and decrypts
// values, and shows no other folder. Callers ask for the definition as `folder/NAME`; the vault has it as `folder/ID`.
import type { Records } from '../../content/records/records.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial, mapRead } from '../../core/inconclusive.ts'
import type { FolderKeys } from '../../network/rights/keys.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import type { RecordAccess } from '../registry/records.ts'

export interface SealedRecordsDeps {
  records: Records
  ledger: Pick<Ledger, 'state'>
  keys: Pick<FolderKeys, 'current' | 'open'>
}

/** The values of a record that readers of the folder have written, decrypted. Undecryptable ones are left out. */
function decryptSiblings({ keys, ledger }: SealedRecordsDeps, id: string, found: Found): Found['siblings'] {
  const siblings: Found['siblings'][number][] = []
  for (const sibling of found.siblings) {
    // Accept former readers too, so that a revoked writer's definition stays valid. Heads are authorized separately.
    if (!ledger.state.folders.get(id)?.readers.has(sibling.author)) continue

    const isRemoval = !sibling.value
    const value = sibling.value && keys.open(id, sibling.value)
    if (isRemoval || value) siblings.push({ ...sibling, value })
  }
  return siblings
}

export function sealedRecords(deps: SealedRecordsDeps, { id, name }: { id: string; name: string }): RecordAccess {
  const { records, keys } = deps

  const keyByName = `folder/${name}`
  const keyById = `folder/${id}`
  const keyOf = (key: string): string => (key.startsWith('folder/') ? keyById : key)

  // Listing the definitions or removals of all folders lists only those of this one.
  const prefixOf = (prefix: string): string => {
    const listsAllFolders = prefix === 'folder/' || prefix === 'folder-ended/'
    return listsAllFolders ? prefix + id : prefix
  }

  const decrypt = <T extends Found>(found: T): T => {
    const siblings = decryptSiblings(deps, id, found)
    const key = found.key === keyById ? keyByName : found.key
    // Drop `winner`, the vault's choice among concurrent values, because it is still encrypted.
    return { ...found, key, siblings, winner: undefined }
  }

  return {
    async get(key, options) {
      const isOtherFolder = key.startsWith('folder/') && key !== keyByName
      const read = await records.get(keyOf(key), options)

      // The definition of any other folder reads as empty.
      if (isOtherFolder) return mapRead(read, (found) => ({ ...decrypt(found), key, siblings: [] }))
      return mapRead(read, decrypt)
    },
    async put(key, value, options) {
      const folderKey = await keys.current(id)
      return await records.put(keyOf(key), folderKey.seal(value), options)
    },
    remove: (key, options) => records.remove(keyOf(key), options),
    async list(prefix, options) {
      const vaultPrefix = prefixOf(prefix)
      const read = await records.list(vaultPrefix, options)

      // A prefix that was narrowed to this folder matches one record at most. Once that is found, the list is complete
      // even if some members did not answer.
      const wasNarrowed = vaultPrefix !== prefix
      const isComplete = wasNarrowed && acceptPartial(read).entries.length > 0
      const concluded = isComplete ? acceptPartial(read) : read
      return mapRead(concluded, (page) => ({ ...page, entries: page.entries.map(decrypt) }))
    },
    isOwner: (key) => records.isOwner(keyOf(key)),
    beforeListing: (prefix, prepare) => records.beforeListing(prefixOf(prefix), prepare),
    watch: (prefix, listener) => records.watch(prefixOf(prefix), (found) => listener(decrypt(found))),
  }
}
