// Works out which private folders a recovery kit can restore, into which directories, and what would be missing. The
// input is a survey (survey.ts): the answers of the *holders*, the machines that store the folders. Pure.
//
// A *locked state* is an earlier state of a folder that holders must keep until its lock expires, even if the folder
// is removed. `kit restore --at` asks for such a state, and sets `isLockedOnly`.
import { option } from '../../advice/option.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { times } from '../../core/times.ts'
import { getsKeys, isOrphaned } from '../../network/rights/kits.ts'
import { folderIdOf } from '../../network/rights/statement.ts'
import { directoriesOf } from './directory-names.ts'
import { type FolderWithoutDirectory, folderOf, type KitFolder } from './kit-folder.ts'
import type { Survey } from './survey.ts'

export interface Contents {
  folders: KitFolder[]
  /** Removed folders that a holder may still have. */
  trash: KitFolder[]
  /** Folders that cannot be restored at all, as sentences. */
  problems: Sentence[]
  /** The number of the cluster's private folders that the kit was never meant to open. */
  others: number
}

/** The cluster's private folders, by what a kit can do with them. */
interface Inventory {
  found: FolderWithoutDirectory[]
  trash: FolderWithoutDirectory[]
  /** The names of the folders of which no holder has any data. */
  unknown: string[]
  /** The names of the folders that are not removed, and of which a holder has locked states. */
  withLocks: Set<string>
  /** How many folders the kit cannot open although it should; see `shouldHaveKey`. */
  lackingKeys: number
  /** How many folders the kit was never meant to open. */
  others: number
}

/** With `isLockedOnly`, lists only the folders of which a holder has locked states, even removed folders. */
export function contentsOf(survey: Survey, nowMs: number, { isLockedOnly = false } = {}): Contents {
  const inventory = inventoryOf(survey, nowMs, isLockedOnly)
  const { found, trash, others } = inventory
  const directories = directoriesOf([...found, ...trash].map(({ name }) => name))

  return {
    folders: found.map((folder, at) => ({ ...folder, directory: directories[at]! })),
    trash: trash.map((folder, at) => ({ ...folder, directory: directories[found.length + at]! })),
    problems: unrestorableProblemsOf(inventory, isLockedOnly),
    others,
  }
}

function inventoryOf(survey: Survey, nowMs: number, isLockedOnly: boolean): Inventory {
  const { state, statements, ring, answers } = survey
  const inventory: Inventory = { found: [], trash: [], unknown: [], withLocks: new Set(), lackingKeys: 0, others: 0 }

  for (const [statementIndex, statement] of statements.entries()) {
    const id = folderIdOf(statement)
    if (statement.content.kind !== 'share' || !state.folders.has(id)) continue

    const hasLocks = answers.some(({ folders }) => folders.get(id)?.hasLocks)
    if (isLockedOnly && !hasLocks) continue

    const name = ring.nameOf(id)
    const hasBlocks = answers.some(({ folders }) => folders.get(id)?.groups.length)
    // Without a key for the folder, the kit cannot even decrypt its name.
    if (name === undefined) {
      if (!hasBlocks) continue

      if (shouldHaveKey(survey, id, statementIndex)) inventory.lackingKeys++
      else inventory.others++
      continue
    }

    const folder = folderOf(survey, id, name)
    if (hasLocks && !folder.records.isRemoved) inventory.withLocks.add(name)

    // Report only recently created folders as missing. An older one may have been removed so long ago that the record
    // of its removal has expired.
    const isRecent = nowMs - statement.atMs < times.removalsKeptMs
    const status = isLockedOnly ? 'restorable' : statusOf(folder, { hasBlocks })
    if (status === 'restorable') inventory.found.push(folder)
    if (status === 'inTrash') inventory.trash.push(folder)
    if (status === 'noData' && isRecent) inventory.unknown.push(name)
  }

  return inventory
}

/** What the holders have of a folder that the kit can open. */
function statusOf(
  { id, records, answers }: FolderWithoutDirectory,
  { hasBlocks }: { hasBlocks: boolean },
): 'restorable' | 'inTrash' | 'gone' | 'noData' {
  // `isDefined`: some holder has sent the record that defines the folder.
  if (records.isDefined) return 'restorable'
  if (!records.isRemoved) return hasBlocks ? 'restorable' : 'noData'

  // An older holder does not say whether it has trash, so only an explicit `false` rules it out.
  const mayBeInTrash = answers.some(({ folders }) => folders.get(id)?.hasTrash !== false)
  return mayBeInTrash ? 'inTrash' : 'gone'
}

function unrestorableProblemsOf(inventory: Inventory, isLockedOnly: boolean): Sentence[] {
  const { found, withLocks, lackingKeys, others } = inventory
  const problems: Sentence[] = []
  if (isLockedOnly && found.length === 0) problems.push('the machines that answered have no locked content')

  const absent = absentNamesOf(inventory)
  for (const name of absent) {
    const what = withLocks.has(name)
      ? advise`only locked states of this folder; restore one with ${option('atMs', '--at')}`
      : 'no data of this folder'
    problems.push(advise`${name}: the machines that answered have ${what}`)
  }

  if (lackingKeys > 0) {
    const which = lackingKeys === 1 ? 'a newer private folder' : `${lackingKeys} newer private folders`
    problems.push(`the kit has no key for ${which}`)
  }

  const hasOwnFolders = found.length > 0 || absent.length > 0 || lackingKeys > 0
  if (!hasOwnFolders && others > 0)
    problems.push(
      'the kit opens none of the private folders on the machines that answered; use a kit made on a machine that can read them',
    )

  return problems
}

/** The names of the folders to report as missing. */
function absentNamesOf({ found, unknown, withLocks }: Inventory): string[] {
  // Folders that have only locked states are mentioned only if there is nothing else to restore.
  if (found.length === 0) return [...new Set([...unknown, ...withLocks])]

  // Skip names that were found under another ID: an interrupted recovery leaves keys for a folder that was never
  // created, and the next attempt reuses the name.
  const foundNames = new Set(found.map(({ name }) => name))
  return [...new Set(unknown)].filter((name) => !foundNames.has(name))
}

/**
 * True if the kit is meant to open a folder, although it has not been given the key. A kit gets the keys of the folders
 * that its *sponsors* can read: the machines that made or confirmed it. `statements` is the signed history of readers
 * and keys, and the one at `createdIndex` created the folder.
 */
function shouldHaveKey({ state, statements, kit }: Survey, id: string, createdIndex: number): boolean {
  if (getsKeys(state, kit, id)) return true
  if (!isOrphaned(state, kit)) return false

  // All sponsors are gone, and the last statement about one of them marks when. Nobody was left to give the kit the key
  // of a folder that was created after that.
  const sponsorsGoneIndex = statements.findLastIndex(
    ({ content }) => 'peer' in content && kit.sponsors.includes(content.peer),
  )
  return createdIndex > sponsorsGoneIndex
}
