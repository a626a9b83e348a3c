// Decides what a client with an access key (record.ts) may do on this machine, from the current rights of the machine
// that made the key.
import { levelIn, roleIn, type State } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { type DeployTerms, foldersOf, type Grant, type Known, type Refusal, type StoredKey } from './record.ts'
import { type Rights, secretOf } from './secret.ts'

/** The grant, or why the key does not work on this machine. */
export function grantOf(rights: Rights, known: Known): Grant | Refusal {
  const { state, self } = rights
  const { id, key, maker } = known

  const makerRole = roleIn(state, maker)
  if (makerRole === undefined || makerRole === 'storage') return 'makerDemoted'
  if (key.isAdmin && maker !== self) return 'adminElsewhere'
  if (key.isPublishing && makerRole !== 'admin') return 'makerDemoted'
  if (key.isPublishing && !key.deploy && maker !== self) return 'publishingElsewhere'
  const isLostToMaker = (folder: string): boolean => isPrivateId(folder) && levelIn(state, folder, maker) === 'none'
  if (key.folders?.some(isLostToMaker)) return 'makerRevoked'
  if (key.isPublishing && key.deploy) return deployGrantOf(rights, known, key.deploy)

  const secret = secretOf(rights, known)
  if (typeof secret === 'string') return secret
  if (secret.isExposed) return 'exposed'

  return {
    id,
    name: key.name,
    secret: secret.text,
    isReadOnly: onlyReads(key),
    isAppendOnly: key.isAppendOnly === true,
    isAdmin: hasAdminRights(state, known),
    ...(key.isApi && { isApi: true }),
    ...(key.isPublishing && { mayPublish: true }),
    ...folderRightsOf(state, known),
  }
}

function folderRightsOf(state: State, { key, maker }: Known): Pick<Grant, 'folders' | 'plainIds'> {
  const mayWrite = (folder: string): boolean => !isPrivateId(folder) || levelIn(state, folder, maker) === 'write'
  const named = foldersOf(key)

  return { folders: named && new Map(named.map((folder) => [folder, mayWrite(folder)])), plainIds: key.plainIds }
}

function deployGrantOf(rights: Rights, known: Known, deploy: DeployTerms): Grant | Refusal {
  const { id, key } = known
  if (roleIn(rights.state, rights.self) !== 'admin') return 'notAdmin'

  const opened = secretOf(rights, known)
  const secret = typeof opened === 'string' ? undefined : opened.text
  const folderRights = folderRightsOf(rights.state, known)
  return { id, name: key.name, secret, isReadOnly: false, isApi: key.isApi === true, deploy, ...folderRights }
}

export const onlyReads = (key: StoredKey): boolean => key.isReadOnly && !key.isAppendOnly

/** A key has the rights of an admin only while every machine that may have read its secret is an admin. */
export function hasAdminRights(state: State, { key, maker, atMs }: Known): boolean {
  if (roleIn(state, maker) !== 'admin') return false
  if (key.isReadOnly || key.isDevice || key.isKept) return false

  // Only its maker can decrypt the secret of an admin key.
  if (key.isAdmin) return true

  // Only a key from before potluck 0.8.0 gets here. It keeps the rights that it had.
  const isLimitedToFolders = Boolean(key.folders)
  if (isLimitedToFolders) return false

  // Any machine that has been an ordinary member since the key was made can have read its secret.
  for (const { standing, memberUntilMs } of state.machines?.values() ?? []) {
    if (standing === 'admin') continue

    const mayHaveReadSecret = standing === 'member' || memberUntilMs >= atMs
    if (mayHaveReadSecret) return false
  }
  return true
}
