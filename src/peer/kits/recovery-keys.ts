// A machine's recovery key for a private folder, which is a printed secret that restores that one folder. The
// operations on private folders and on kits both register such keys.
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { addRecoveryKey } from '../../folders/private/access.ts'
import { formatRecoveryKey, recoveryKeyOf } from '../../folders/private/recovery-key.ts'
import type { FolderFilesDeps } from '../ground/folders/files.ts'
import type { Environment, Online } from '../node/online.ts'
import { recoveryIdentityOf } from '../node/recovery.ts'
import { noteKey } from './papers.ts'

export interface AccessDeps extends Pick<FolderFilesDeps, 'operations' | 'needFolders'> {
  needOnline: () => Online
  /** Resolves the symbolic links in a path. Throws if a folder must not be opened there. */
  placeOf: (path: string) => Promise<string>
  environment: Pick<Environment, 'visitor' | 'makeDirectory'>
  clock: Clock
  random: Random
  log: Log
}

/**
 * Returns this machine's recovery key for a folder, and registers its public part in the ledger. This also runs when a
 * folder is created, so that holders accept the key even if they are offline when it is printed.
 */
export async function ownRecoveryKey(online: Online, id: string, { isShown }: { isShown: boolean }): Promise<string> {
  const { host, components } = online
  const key = recoveryKeyOf(host.signer, id)
  const identity = recoveryIdentityOf(key)

  // `noteKey` records whether the user has seen the key. A registered key keeps the note that it has.
  if (!isShown) {
    const isRegistered = components.ledger.state.folders.get(id)?.recovery.has(identity)
    if (!isRegistered) await noteKey(online, id, false)
  }

  await addRecoveryKey(components, id, identity)
  if (isShown) await noteKey(online, id, true)

  return formatRecoveryKey(key)
}
