// Derives a kit's folders from a survey of its holders: their names, their target directories, which holders have them,
// and what would prevent a complete restore. Pure.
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
  /** See `KeyRing.rejected`. */
  rejected: ReadonlySet<string>
  /** The holders' answers, the one with the newest heads first. */
  answers: Answer[]
  /** The holders that each have the complete folder. */
  holders: PeerId[]
  /** What would be missing from a restore, as far as the survey shows. */
  problem: string | undefined
}

type Unplaced = Omit<KitFolder, 'directory'>

export interface Contents {
  folders: KitFolder[]
  /** Removed folders that a holder may still have. */
  trash: KitFolder[]
  /** Folders that cannot be restored at all, as sentences. */
  problems: string[]
  /** The number of the cluster's private folders that the kit was never meant to open. */
  others: number
}

/** With `isLockedOnly`, lists only the folders of which a holder has locked states, even removed folders. */
export function contentsOf(survey: Survey, nowMs: number, { isLockedOnly = false } = {}): Contents {
  const { state, statements, ring, answers } = survey
  const [found, trash]: [Unplaced[], Unplaced[]] = [[], []]
  const [unknown, locked]: [string[], boolean[]] = [[], []]
  const withLocks = new Set<string>()
  for (const [at, statement] of statements.entries()) {
    const id = folderIdOf(statement)
    if (statement.content.kind !== 'share' || !state.folders.has(id)) continue
    const hasLocks = answers.some(({ folders }) => folders.get(id)?.hasLocks)
    if (isLockedOnly && !hasLocks) continue
    const name = ring.nameOf(id)
    const hasGroups = answers.some(({ folders }) => folders.get(id)?.groups.length)
    if (name === undefined) {
      if (hasGroups) locked.push(isOwed(survey, id, at))
      continue
    }
    const folder = folderOf(survey, id, name)
    const { isDefined, isRemoved } = folder.records
    if (hasLocks && !isRemoved) withLocks.add(name)
    if (isLockedOnly || isDefined || (hasGroups && !isRemoved)) found.push(folder)
    else if (isRemoved && folder.answers.some(({ folders }) => folders.get(id)?.hasTrash !== false)) trash.push(folder)
    // Report only recently created folders as missing. An older one may have been removed so long ago that the record
    // of its removal has expired.
    else if (!isRemoved && nowMs - statement.atMs < times.removalsKeptMs) unknown.push(name)
  }
  const owed = locked.filter(Boolean).length
  // Skip names that were found under another ID: an interrupted recovery leaves keys for a folder that was never
  // created, and the next attempt reuses the name.
  const absent = [...new Set([...unknown, ...(found.length === 0 ? withLocks : [])])].filter(
    (name) => !found.some((folder) => folder.name === name),
  )
  const directories = directoriesOf([...found, ...trash].map(({ name }) => name))
  return {
    folders: found.map((folder, at) => ({ ...folder, directory: directories[at]! })),
    trash: trash.map((folder, at) => ({ ...folder, directory: directories[found.length + at]! })),
    problems: [
      ...(isLockedOnly && found.length === 0 ? ['the machines that answered have no locked content'] : []),
      ...absent.map(
        (name) =>
          `${name}: the machines that answered have ${withLocks.has(name) ? 'only locked states of this folder; restore one with --at' : 'no data of this folder'}`,
      ),
      ...(owed > 0
        ? [`the kit has no key for ${owed === 1 ? 'a newer private folder' : `${owed} newer private folders`}`]
        : []),
      ...(found.length + absent.length + owed === 0 && locked.length > 0
        ? [
            'the kit opens none of the private folders on the machines that answered; use a kit made on a machine that can read them',
          ]
        : []),
    ],
    others: locked.length - owed,
  }
}

/**
 * True if the kit should have the folder's key, and lacks it only because no reader was online or has confirmed the
 * kit. `at` is the index of the ledger statement that created the folder.
 */
function isOwed({ state, statements, kit }: Survey, id: string, at: number): boolean {
  const lostAt = statements.findLastIndex(({ content }) => 'peer' in content && kit.sponsors.includes(content.peer))
  return getsKeys(state, kit, id) || (isOrphaned(state, kit) && at > lostAt)
}

function folderOf({ ring, answers, state }: Survey, id: string, name: string): Unplaced {
  const recordsOf = (holdings: readonly Holding[]): RecoveredRecords => {
    const records = new RecoveredRecords(ring, id)
    for (const { frames } of holdings) for (const frame of frames) records.take(frame)
    return records
  }
  const ranked = answers
    .flatMap((answer) => {
      const holding = answer.folders.get(id)
      if (!holding?.frames.length) return []
      const { heads, ungrouped } = recordsOf([holding])
      const news = heads.reduce((sum, { sequence = 0 }) => sum + sequence, 0)
      const held = new Set(holding.groups.flatMap(({ manifest, isHeld }) => (isHeld ? [manifest] : [])))
      return [{ answer, holding, news, held, ungrouped: ungrouped.length }]
    })
    .sort((a, b) => b.news - a.news || b.held.size - a.held.size || b.ungrouped - a.ungrouped)
  const records = recordsOf(ranked.map(({ holding }) => holding))
  const wanted = new Set(ranked[0]?.holding.groups.map(({ manifest }) => manifest))
  const lacking = ranked.reduce((left, { held }) => left.difference(held), wanted).size
  const rejected = ring.rejected(state, id)
  const isLocked = ranked.some(({ holding }) =>
    holding.keyIds.some((keyId) => !ring.byId(keyId) && !rejected.has(keyId)),
  )
  const isPartial = lacking > 0 || (records.hasFiles && wanted.size === 0)
  const problems: [boolean, string][] = [
    [isLocked || records.hasLockedSettings || records.ungrouped.some(({ root }) => !root), lockedText],
    [isPartial, 'the machines that answered do not have the whole folder'],
    [
      ranked[0]?.holding.hasGaps === true,
      `some of its files or earlier versions are on no machine, as '${commands.folderStatus()}' shows; the rest would be restored`,
    ],
  ]
  return {
    id,
    name,
    records,
    rejected,
    answers: ranked.map(({ answer }) => answer),
    holders: isPartial ? [] : ranked.flatMap(({ answer, held }) => (wanted.isSubsetOf(held) ? [answer.peer] : [])),
    problem: problems.find(([holds]) => holds)?.[1],
  }
}

/** File systems allow 255 bytes in a name. The remainder is reserved for a numeric suffix. */
const directoryBytesMax = 240

/**
 * Turns folder names into unique directory names. Folder names may contain slashes, be equal, or differ only in case. A
 * numbered duplicate never takes another folder's name.
 */
export function directoriesOf(names: readonly string[]): string[] {
  const safe = names.map((name) => {
    const characters = [...name.replace(/[/\\\p{Cc}]/gu, '_').replace(/^\.{0,2}$/, '_')].slice(0, directoryBytesMax)
    while (Buffer.byteLength(characters.join('')) > directoryBytesMax) characters.pop()
    return characters.join('')
  })
  const keyOf = (directory: string): string => directory.normalize('NFC').toLowerCase()
  const reserved = new Set(safe.map(keyOf))
  const taken = new Set<string>()
  return safe.map((first) => {
    let directory = first
    for (let number = 2; taken.has(keyOf(directory)) || (directory !== first && reserved.has(keyOf(directory))); )
      directory = `${first}-${number++}`
    taken.add(keyOf(directory))
    return directory
  })
}
