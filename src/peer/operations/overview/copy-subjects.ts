// Finds the names for the IDs in the log of copies, among the folders and pins that this machine may read.

import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { pinSetPrefix } from '../../../content/pins/pin.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import type { Subject } from './copy-events.ts'

/** Converts a CID to version 1, since both versions name the same pin. Undefined if `id` is not a CID. */
function versionOneOf(id: string): string | undefined {
  try {
    return CID.parse(id).toV1().toString()
  } catch {
    return undefined
  }
}

/**
 * Describes a pin or folder without giving its name or CID. A storage machine always uses this, because it must not
 * show the CIDs that it logged while it was a member.
 */
export function unnamedSubject(id: string): Subject {
  if (versionOneOf(id) || id.startsWith(pinSetPrefix)) return { about: 'content', title: 'a pin' }

  const kind = isPrivateId(id) ? 'private folder' : 'folder'
  return { about: 'folder', title: `the ${kind} with the ID ${id}` }
}

export async function namedSubjects(
  folders: AllFolders | undefined,
  pins: readonly Pick<PinInfo, 'cid' | 'label'>[],
  { signal }: Abortable,
): Promise<(id: string) => Subject> {
  const listings = folders
    ? [folders.ended.list({ signal }).then(acceptPartial), folders.known({ signal }).then(acceptPartial)]
    : []

  // Ignore listings that fail, so that the log can be shown while other machines are offline.
  const named: NamedFolder[] = []
  for (const listing of await Promise.allSettled(listings)) {
    if (listing.status === 'fulfilled') named.push(...listing.value)
  }
  for (const { ids, options } of folders?.all() ?? []) named.push({ ids, name: options.name })

  const folderNames = namesById(named)
  const convertedIds = new Set(await folders?.conversions.replaced({ signal }).catch(() => []))
  const pinsByCid = new Map(pins.map((pin) => [versionOneOf(pin.cid), pin]))

  return (id) => subjectOf(id, { folderNames, convertedIds, pinsByCid })
}

interface NamedFolder {
  ids: readonly string[]
  name: string
}

/** If an ID occurs several times, the last name wins. */
function namesById(folders: readonly NamedFolder[]): Map<string, string> {
  const names = new Map<string, string>()
  for (const { ids, name } of folders) {
    for (const id of ids) names.set(id, name)
  }

  return names
}

interface KnownNames {
  folderNames: ReadonlyMap<string, string>
  /** The IDs of the plain folders that were made private. */
  convertedIds: ReadonlySet<string>
  /** By version 1 of the CID. */
  pinsByCid: ReadonlyMap<string | undefined, Pick<PinInfo, 'cid' | 'label'>>
}

function subjectOf(id: string, { folderNames, convertedIds, pinsByCid }: KnownNames): Subject {
  if (convertedIds.has(id)) return { about: 'folder', title: 'the unencrypted form of a folder that was made private' }

  const folder = folderNames.get(id)
  if (folder !== undefined) return { about: 'folder', folder, title: `the folder ${folder}` }

  const key = versionOneOf(id)
  if (key === undefined) return unnamedSubject(id)

  const pin = pinsByCid.get(key)
  const cid = pin?.cid ?? id
  return { about: 'content', cid, title: `the pin ${pin?.label ?? cid}` }
}
