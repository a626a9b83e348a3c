// The labels of snapshots: which ones a user may give, and how snapshots with the same label are told apart. Pure.
import * as historyAdvice from '../../advice/history.ts'
import { advise } from '../../base/suggestions.ts'
import { FoldersError } from '../errors.ts'
import { isLabel } from '../map/encoding.ts'
import { compareTexts } from '../map/entries.ts'
import { mapLimits } from '../map/limits.ts'
import { idOf } from '../map/snapshots.ts'
import type { Snapshot } from '../map/types.ts'

export interface Listed {
  /** Its label, with `@` and the start of its ID if the label alone does not identify it. */
  name: string
  snapshot: Snapshot
  /** The snapshot's ID, and the IDs of snapshots with the same content that other machines took concurrently. */
  ids: string[]
}

const shownDigits = 8

/** Throws SNAPSHOT_INVALID. */
export function parseLabel(typed: unknown): string {
  const label = typeof typed === 'string' ? typed.normalize('NFC') : ''
  if (!isLabel(label))
    throw new FoldersError(
      'SNAPSHOT_INVALID',
      `a label must have 1 to ${mapLimits.labelCharactersMax} characters, without '@', control characters, a leading '-' or spaces at its ends`,
    )
  if (/^(monthly|yearly|mass-change)-\d/.test(label))
    throw new FoldersError('SNAPSHOT_INVALID', `labels such as '${label}' are reserved for automatic snapshots`)
  return label
}

/** The label of an automatic snapshot, such as `monthly-2026-12`. Dates are in UTC. */
export function automaticLabel(kind: Exclude<Snapshot['kind'], 'named'>, nowMs: number): string {
  // The ISO form of a year after 9999 starts with a plus sign and zeros.
  const [day = '', time = ''] = new Date(nowMs).toISOString().replace(/^\+0*/, '').split('T')
  if (kind === 'massChange') return `mass-change-${day}-${time.slice(0, 8).replaceAll(':', '')}`

  const omitted = kind === 'monthly' ? '-DD' : '-MM-DD'
  return `${kind}-${day.slice(0, -omitted.length)}`
}

/** The end of the second in which a mass change was noticed. That time is stored only in its snapshot's label. */
export function noticedMsOf(label: string): number | undefined {
  // Turns `mass-change-2026-12-31-235959` into `2026-12-31T23:59:59.999Z`.
  const atMs = Date.parse(label.replace(/^mass-change-(.+)-(\d\d)(\d\d)(\d\d)$/, '$1T$2:$3:$4.999Z'))
  return Number.isNaN(atMs) ? undefined : atMs
}

/** Snapshots with the same key are listed as one. */
function duplicateKeyOf({ kind, label, atMs, top, lockedUntilMs }: Snapshot): string {
  const occasion = kind === 'massChange' ? atMs : label
  return `${top.unixfsRoot} ${lockedUntilMs} ${occasion}`
}

const withSuffix = (label: string, id: string): string => `${label}@${id.slice(0, shownDigits)}`

/** Names snapshots uniquely, oldest first. Of automatic snapshots with one label, the oldest gets no suffix. */
export function listed(snapshots: readonly Snapshot[]): Listed[] {
  const inOrder = snapshots.toSorted((a, b) => a.atMs - b.atMs || compareTexts(idOf(a), idOf(b)))
  const duplicates = Map.groupBy(inOrder, duplicateKeyOf)
  const all = Array.from(duplicates.values(), (group) => ({ snapshot: group[0]!, ids: group.map(idOf) }))

  const byLabel = Map.groupBy(all, ({ snapshot }) => snapshot.label)
  return all.map((entry) => {
    const { label, kind } = entry.snapshot
    const namesakes = byLabel.get(label)!
    const isPlain = namesakes.length === 1 || (kind !== 'named' && namesakes[0] === entry)
    return { ...entry, name: isPlain ? label : withSuffix(label, entry.ids[0]!) }
  })
}

/** Throws SNAPSHOT_UNKNOWN, and SNAPSHOT_INVALID for an ambiguous label. */
export function findListed<T extends Listed>(all: readonly T[], typed: string): T {
  const name = String(typed).normalize('NFC')
  const found = all.find(
    (entry) => entry.name === name || entry.ids.some((id) => withSuffix(entry.snapshot.label, id) === name),
  )
  if (found) return found

  const namesakes = all.filter(({ snapshot }) => snapshot.label === name).map((entry) => entry.name)
  if (namesakes.length > 0)
    throw new FoldersError(
      'SNAPSHOT_INVALID',
      `several machines took a snapshot '${name}'; choose one: ${namesakes.join(', ')}`,
    )
  throw new FoldersError('SNAPSHOT_UNKNOWN', advise`there is no snapshot '${name}'; ${historyAdvice.listSnapshots}`)
}
