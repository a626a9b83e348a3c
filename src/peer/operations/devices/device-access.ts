// Opens folders for a paired device, as far as its grant (what its access key allows) permits.
import { isAbsolute } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { folderName } from '../../../core/input/names.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Grant } from '../../access-keys/record.ts'
import type { Use } from '../../buckets/folders.ts'
import { NodeError } from '../../home/errors.ts'
import type { LocalPeer } from '../local-peer.ts'

export interface Access {
  peer: LocalPeer
  grant: Grant
  log: Log
  /** Aborts when the device is revoked. */
  signal: AbortSignal
}

/** Opens a folder if the device's grant allows it. The refusal does not reveal whether the folder exists. */
export async function openFolder({ peer, grant, signal }: Access, name: unknown, use: Use): Promise<OpenFolder> {
  const denied = new NodeError('ACCESS_DENIED', `this device has no access to a folder '${name}'`)

  // Accept only a bare folder name. Operations also resolve `./name/` and a folder's directory, so they could otherwise
  // use a different folder than the one checked here.
  if (typeof name !== 'string' || isAbsolute(name) || folderName(name) !== name) throw denied

  return await peer.served.run({ signal }, async (signal) => {
    const folder = await peer.served.open(grant, name, 'read', { signal }).catch((error: unknown) => {
      const revealsFolder = ['ROLE_REFUSED', 'FOLDER_EXISTS', 'FOLDER_UNKNOWN'].includes(codeOf(error) ?? '')
      throw revealsFolder ? denied : error
    })
    if (use === 'read') return folder

    if (grant.isReadOnly) throw new NodeError('ACCESS_DENIED', 'this device is paired read-only')
    return await peer.served.open(grant, name, 'write', { signal })
  })
}
