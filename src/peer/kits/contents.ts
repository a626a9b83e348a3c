// Works out which private folders a recovery kit can restore, into which directories, and what would be missing. The
// input is a survey (survey.ts): the answers of the *holders*, the machines that store the folders. Pure.
//
// A *locked state* is an earlier state of a folder that holders must keep until its lock expires, even if the folder
// is removed. `kit restore --at` asks for such a state, and sets `isLockedOnly`.
import * as commands from '../../advice/commands.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { lockedText } from '../../folders/private/recovery.ts'
import { RecoveredRecords } from '../../folders/private/recovery-records.ts'
import { getsKeys, isOrphaned } from '../../network/rights/kits.ts'
import { folderIdOf } from '../../network/rights/statement.ts'
import type { Answer, Holding, Survey } from './survey.ts'

export interface KitFolder {
  id: string
  name: string
  /** The name of the directory to restore into. It is unique among the kit's folders. */
  directory: string
  records: RecoveredRecords
  /** The IDs of the folder keys that must not be trusted; see `KeyRing.rejected`. */
  rejected: ReadonlySet<string>
  /** The holders' answers, the one with the newest heads first. */
  answers: Answer[]
  /** The holders that each have the complete folder. */
  holders: PeerId[]
  /** What would be missing from a restore, as far as the survey shows. */
  problem: string | undefined
}

type FolderWithoutDirectory = Omit<KitFolder, 'directory'>

export interface Contents {
  folders: KitFolder[]
  /** Removed folders that a holder may still have. */
  trash: KitFolder[]
  /** Folders that cannot be restored at all, as sentences. */
  problems: string[]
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
    problems: problemsOf(inventory, isLockedOnly),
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
    const hasGroups = answers.some(({ folders }) => folders.get(id)?.groups.length)
    // Without a key for the folder, the kit cannot even decrypt its name.
    if (name === undefined) {
      if (!hasGroups) continue

      if (shouldHaveKey(survey, id, statementIndex)) inventory.lackingKeys++
      else inventory.others++
      continue
    }

    const folder = folderOf(survey, id, name)
    if (hasLocks && !folder.records.isRemoved) inventory.withLocks.add(name)

    // Report only recently created folders as missing. An older one may have been removed so long ago that the record
    // of its removal has expired.
    const isRecent = nowMs - statement.atMs < times.removalsKeptMs
    const status = isLockedOnly ? 'restorable' : statusOf(folder, { hasGroups })
    if (status === 'restorable') inventory.found.push(folder)
    if (status === 'inTrash') inventory.trash.push(folder)
    if (status === 'noData' && isRecent) inventory.unknown.push(name)
  }

  return inventory
}

/** What the holders have of a folder that the kit can open. */
function statusOf(
  { id, records, answers }: FolderWithoutDirectory,
  { hasGroups }: { hasGroups: boolean },
): 'restorable' | 'inTrash' | 'gone' | 'noData' {
  if (records.isDefined) return 'restorable'
  if (!records.isRemoved) return hasGroups ? 'restorable' : 'noData'

  // An older holder does not say whether it has trash, so only an explicit `false` rules it out.
  const mayBeInTrash = answers.some(({ folders }) => folders.get(id)?.hasTrash !== false)
  return mayBeInTrash ? 'inTrash' : 'gone'
}

function problemsOf({ found, unknown, withLocks, lackingKeys, others }: Inventory, isLockedOnly: boolean): string[] {
  const problems: string[] = []
  if (isLockedOnly && found.length === 0) problems.push('the machines that answered have no locked content')

  // Folders that have only locked states are mentioned only if there is nothing else to restore.
  const reportableNames = new Set(found.length === 0 ? [...unknown, ...withLocks] : unknown)
  // Skip names that were found under another ID: an interrupted recovery leaves keys for a folder that was never
  // created, and the next attempt reuses the name.
  const absent = [...reportableNames].filter((name) => !found.some((folder) => folder.name === name))
  for (const name of absent) {
    const what = withLocks.has(name)
      ? 'only locked states of this folder; restore one with --at'
      : 'no data of this folder'
    problems.push(`${name}: the machines that answered have ${what}`)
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

/** One holder's answer about a folder, with the figures by which the answers are ranked. */
interface RankedAnswer {
  answer: Answer
  holding: Holding
  /** The sum of the sequence numbers of its heads, the states that machines have published. Higher is newer. */
  recency: number
  /** The manifests of the groups that the holder has. */
  held: Set<string>
  /** The number of states that the holder has stored, but that no head names. */
  ungrouped: number
}

function folderOf(survey: Survey, id: string, name: string): FolderWithoutDirectory {
  const { ring, state } = survey
  const ranked = rankedAnswers(survey, id)
  const holdings = ranked.map(({ holding }) => holding)
  const newest = holdings[0]
  const records = recordsOf(survey, id, holdings)

  // A folder is stored as groups of blocks, each identified by its manifest. The newest answer says which groups the
  // folder consists of. Together, the holders must have them all.
  const neededManifests = new Set(newest?.groups.map(({ manifest }) => manifest))
  let missingManifests = neededManifests
  for (const { held } of ranked) missingManifests = missingManifests.difference(held)

  const isPartial = missingManifests.size > 0 || (records.hasFiles && neededManifests.size === 0)
  const completeAnswers = isPartial ? [] : ranked.filter(({ held }) => neededManifests.isSubsetOf(held))

  const rejected = ring.rejected(state, id)
  const lacksKey = holdings.some(({ keyIds }) => keyIds.some((keyId) => !ring.byId(keyId) && !rejected.has(keyId)))
  // A state has no `root` if the kit cannot decrypt its hash.
  const hasUnreadableChanges = lacksKey || records.hasLockedSettings || records.ungrouped.some(({ root }) => !root)

  return {
    id,
    name,
    records,
    rejected,
    answers: ranked.map(({ answer }) => answer),
    holders: completeAnswers.map(({ answer }) => answer.peer),
    problem: problemOf({ hasUnreadableChanges, isPartial, hasGaps: newest?.hasGaps === true }),
  }
}

/** The answers that have records of a folder, the one with the newest heads first. */
function rankedAnswers(survey: Survey, id: string): RankedAnswer[] {
  const ranked: RankedAnswer[] = []

  for (const answer of survey.answers) {
    const holding = answer.folders.get(id)
    if (!holding?.frames.length) continue

    const { heads, ungrouped } = recordsOf(survey, id, [holding])
    const recency = heads.reduce((sum, { sequence = 0 }) => sum + sequence, 0)
    const held = new Set(holding.groups.filter(({ isHeld }) => isHeld).map(({ manifest }) => manifest))
    ranked.push({ answer, holding, recency, held, ungrouped: ungrouped.length })
  }

  return ranked.sort((a, b) => b.recency - a.recency || b.held.size - a.held.size || b.ungrouped - a.ungrouped)
}

function recordsOf({ ring }: Survey, id: string, holdings: readonly Holding[]): RecoveredRecords {
  const records = new RecoveredRecords(ring, id)
  for (const { frames } of holdings) {
    for (const frame of frames) records.take(frame)
  }
  return records
}

function problemOf({
  hasUnreadableChanges,
  isPartial,
  hasGaps,
}: Record<'hasUnreadableChanges' | 'isPartial' | 'hasGaps', boolean>): string | undefined {
  if (hasUnreadableChanges) return lockedText
  if (isPartial) return 'the machines that answered do not have the whole folder'
  if (hasGaps)
    return `some of its files or earlier versions are on no machine, as '${commands.folderStatus()}' shows; the rest would be restored`

  return undefined
}

/** File systems allow 255 bytes in a name. The remainder is reserved for a numeric suffix. */
const directoryBytesMax = 240

/**
 * Turns folder names into unique directory names. Folder names may contain slashes, be equal, or differ only in case. A
 * numbered duplicate never takes another folder's name.
 */
export function directoriesOf(names: readonly string[]): string[] {
  const safeNames = names.map(safeNameOf)
  const keyOf = (directory: string): string => directory.normalize('NFC').toLowerCase()
  const reserved = new Set(safeNames.map(keyOf))
  const taken = new Set<string>()

  return safeNames.map((name) => {
    const isFree = (directory: string): boolean =>
      !taken.has(keyOf(directory)) && (directory === name || !reserved.has(keyOf(directory)))

    let directory = name
    for (let number = 2; !isFree(directory); number++) directory = `${name}-${number}`

    taken.add(keyOf(directory))
    return directory
  })
}

function safeNameOf(name: string): string {
  // Replace slashes and control characters, and the names '', '.' and '..'.
  const replaced = name.replace(/[/\\\p{Cc}]/gu, '_').replace(/^\.{0,2}$/, '_')

  const characters = [...replaced].slice(0, directoryBytesMax)
  while (Buffer.byteLength(characters.join('')) > directoryBytesMax) characters.pop()
  return characters.join('')
}
