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
  return { about: 'folder', title: `the ${isPrivateId(id) ? 'private ' : ''}folder with the ID ${id}` }
}

export async function namedSubjects(
  folders: AllFolders | undefined,
  pins: readonly Pick<PinInfo, 'cid' | 'label'>[],
  { signal }: Abortable,
): Promise<(id: string) => Subject> {
  // Ignore listings that fail, so that the log can be shown while other machines are offline.
  const lists = folders
    ? [folders.ended.list({ signal }).then(acceptPartial), folders.known({ signal }).then(acceptPartial)]
    : []
  const listed = (await Promise.allSettled(lists)).flatMap((one) => (one.status === 'fulfilled' ? [...one.value] : []))
  const open = folders?.all().map(({ ids, options }) => ({ ids, name: options.name })) ?? []
  const names = new Map([...listed, ...open].flatMap(({ ids, name }) => ids.map((id) => [id, name] as const)))
  const converted = new Set(await folders?.conversions.replaced({ signal }).catch(() => []))
  const byCid = new Map(pins.map((pin) => [versionOneOf(pin.cid), pin]))
  return (id) => {
    const folder = names.get(id)
    const key = versionOneOf(id)
    if (converted.has(id)) return { about: 'folder', title: 'the unencrypted form of a folder that was made private' }
    if (folder !== undefined) return { about: 'folder', folder, title: `the folder ${folder}` }
    if (key === undefined) return unnamedSubject(id)
    const { cid = id, label = cid } = byCid.get(key) ?? {}
    return { about: 'content', cid, title: `the pin ${label}` }
  }
}
