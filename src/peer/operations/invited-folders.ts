// Determines which private folders an invite grants. The role invite stores their IDs, so it never grants a folder that
// is created later under the same name.

import * as commands from '../../advice/commands.ts'
import type { InviteOptions } from '../../api/cluster.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { CoreError } from '../../core/block.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import { folderName } from '../../core/input/names.ts'
import { unknownFolder } from '../../folders/errors.ts'
import type { PrivateFolder } from '../../folders/private/private-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { ambiguousName } from '../../folders/registry/namesakes.ts'
import { grantsMax } from '../../network/p2p/secrets/invite.ts'
import { NodeError } from '../home/errors.ts'

const invalid = (why: Sentence): NodeError => new NodeError('REQUEST_INVALID', why)

/** Throws REQUEST_INVALID. */
export function requireMayGrant({ folders, hub, role, friend, once }: InviteOptions): void {
  if (folders === undefined) return

  const isForNonReader = hub || role === 'storage' || friend !== undefined
  if (isForNonReader)
    throw invalid(
      'an invite for a storage machine or a hub cannot grant folders, because such machines must not read them',
    )
  if (once === false) throw invalid('an invite that grants folders admits only one machine')

  const isList = Array.isArray(folders) && folders.every((name) => typeof name === 'string' && name !== '')
  if (folders !== 'all' && !isList) throw invalid("folders must be 'all' or a list of private folders")
}

/** Throws REQUEST_INVALID, ROLE_REFUSED, FOLDER_UNKNOWN, and FOLDER_EXISTS for an ambiguous name. */
export async function foldersToGrant(
  folders: AllFolders,
  chosen: NonNullable<InviteOptions['folders']>,
  options: Abortable,
): Promise<PrivateFolder[]> {
  const clusterFolders = requireConclusive(await folders.known(options))
  const readable = folders.private.all().filter(({ id }) => clusterFolders.some(({ ids }) => ids.includes(id)))

  const find = (typed: string) => findWritable(typed, { folders, clusterFolders, readable })
  const found = chosen === 'all' ? readable.filter(({ access }) => access === 'write') : chosen.map(find)
  const distinct = [...new Set(found)]
  if (distinct.length > grantsMax)
    throw invalid(advise`an invite grants at most ${grantsMax} folders; '${commands.folderGrant()}' adds more`)

  return distinct
}

interface Candidates {
  folders: AllFolders
  /** The plain and private folders of the cluster. */
  clusterFolders: readonly { name: string }[]
  /** The private folders that this machine can read. */
  readable: readonly PrivateFolder[]
}

/** Finds a private folder by its name or ID. */
function findWritable(typed: string, { folders, clusterFolders, readable }: Candidates): PrivateFolder {
  const name = folderName(typed).normalize('NFC')
  const matches = readable.filter((folder) => folder.id === name || folder.name === name)

  if (matches.length === 0) {
    const isPlain = clusterFolders.some((folder) => folder.name === name)
    if (isPlain) throw invalid(`the folder '${name}' is not private, so every member can read it; leave it out`)
    throw unknownFolder(name)
  }

  if (matches.length > 1) {
    const namesakes = matches.map(({ id }) => ({ id, path: folders.get(id)?.options.path }))
    throw ambiguousName(name, namesakes)
  }

  return requireWritable(matches[0]!, name)
}

function requireWritable(folder: PrivateFolder, name: string): PrivateFolder {
  if (folder.access === 'write') return folder

  throw new CoreError(
    'ROLE_REFUSED',
    `this machine can only read the folder '${name}'; create the invite on a machine that can write to it`,
  )
}
