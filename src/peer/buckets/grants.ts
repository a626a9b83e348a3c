// Checks which folders an access key may use. Pure.
//
// A *grant* is what one access key allows. It *covers* the folders that it lists: private ones by ID, and plain ones by
// name. A name can be used again after its folder was removed, so a key is also *bound* to the IDs of the plain folders
// that it was made for. It can read a plain folder only if both hold.

import * as commands from '../../advice/commands.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { CoreError } from '../../core/block.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { type Grant, isBoundTo } from '../access-keys/record.ts'
import type { Use } from './objects.ts'

/** Whether the key can read the folder with this name and these IDs. */
export function mayRead(grant: Grant, name: string, ids: readonly string[]): boolean {
  const privateId = ids.find(isPrivateId)
  if (privateId) return covers(grant, privateId)

  return covers(grant, name) && isBoundTo(grant, ids)
}

/** Whether the grant lists `folder`, which is the ID of a private folder or the name of a plain one. */
export function covers({ folders }: Pick<Grant, 'folders'>, folder: string): boolean {
  return folders ? folders.has(folder) : !isPrivateId(folder)
}

/** Throws ROLE_REFUSED unless the grant allows this use. `folder` is as in `covers`. */
export function requireUse(grant: Grant, folder: string, use: Use, name: string): void {
  if (!covers(grant, folder))
    throw refused(
      advise`this key has no access to the folder '${name}'; '${commands.keyCreateWithFolderFlag()}' creates a key with access`,
    )

  // `grant.folders` maps each folder to whether it is writable.
  const isFolderReadOnly = grant.folders?.get(folder) === false
  const isWritable = !grant.isReadOnly && !isFolderReadOnly
  if (use !== 'write' || isWritable) return

  // Outside S3, the grant of an append-only key is also marked as read-only.
  const isAppendOnlyOutsideS3 = grant.isAppendOnly && grant.isReadOnly
  throw refused(isAppendOnlyOutsideS3 ? onlyOverS3 : 'this key can only read')
}

export const onlyOverS3 = 'this key is append-only, and can write only over S3'
export const refused = (why: Sentence): CoreError => new CoreError('ROLE_REFUSED', why)
