// Folders that have the same name. Only readers know a private folder's name, so the cluster cannot keep it unique, and
// each folder also has an ID that users can type. Pure.
import * as folderAdvice from '../../advice/folders.ts'
import { advise } from '../../base/suggestions.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { FoldersError } from '../errors.ts'

const plainPrefix = 'plain-'
const plainId = /^plain-[\w-]{16}$/

/** The ID as users type it. A plain folder's ID gets a prefix, because a leading hyphen would look like an option. */
export const typedIdOf = (id: string): string => (isPrivateId(id) ? id : plainPrefix + id)

export const plainIdIn = (typed: string): string | undefined =>
  plainId.test(typed) ? typed.slice(plainPrefix.length) : undefined

export interface Namesake {
  id: string
  /** Its directory on this machine. */
  path?: string | undefined
}

export function ambiguousName(name: string, folders: readonly Namesake[]): FoldersError {
  const choices = folders.map(({ id, path }) => {
    const where = path === undefined ? 'no directory here' : `at ${path}`
    return `${typedIdOf(id)} (${where})`
  })
  return new FoldersError(
    'FOLDER_EXISTS',
    `several folders are called '${name}'; use an ID in place of the name: ${choices.join(' or ')}`,
  )
}

/**
 * The error for opening a folder while another of its name is open here. A private folder is usually the original, so
 * the advice proposes removal only for a plain one.
 */
export function takenByNamesake(name: string, { id, path }: Namesake): FoldersError {
  const advice = isPrivateId(id) ? folderAdvice.closeNamesake(id) : folderAdvice.removeNamesake(typedIdOf(id))
  const where = path === undefined ? '' : ` at ${path}`
  return new FoldersError(
    'FOLDER_EXISTS',
    advise`several folders are called '${name}', and ${typedIdOf(id)} is open here${where}. ${advice}`,
  )
}
