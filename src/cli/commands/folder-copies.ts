// The lines of `potluck folder status` about a folder's copies and about which of its files this machine keeps.
import type { FolderInfo } from '../../api/folders.ts'
import type { Replication } from '../../api/pins.ts'
import { counted, formatSize } from '../../core/units.ts'

/** The maximum number of paths shown in each list. `--json` lists more. */
const pathsMost = 20

const deselectingText = {
  scan: 'they are being checked for local changes',
  copies: 'they stay until other machines have proven their copies',
  removal: 'they are being removed',
}

type Kept = Pick<FolderInfo, 'replication' | 'only' | 'lean' | 'referenced' | 'deselecting' | 'history' | 'shortage'>

export function copyLines({ replication, only, lean, referenced, deselecting, history, shortage }: Kept): string[] {
  const lines: string[] = []
  if (shortage) lines.push(`${shortage.why}; ${shortage.mend}`)
  for (const { path, size, versions } of history?.largest ?? [])
    lines.push(`history: ${path}  ${formatSize(size)} in ${counted(versions, 'version')}`)
  if (replication) lines.push(...replicationLines(replication))

  if (lean || referenced) {
    const prefix = lean ? 'lean: ' : ''
    lines.push(`${prefix}${formatSize(referenced ?? 0)} referenced in the files here, not counted as a copy`)
  }

  if (only) lines.push(`selected: ${only.slice(0, pathsMost).join(', ')}${more(only.length - pathsMost)}`)
  if (deselecting) {
    const { files, bytes, waitingFor } = deselecting
    lines.push(`deselected: ${counted(files, 'file')}, ${formatSize(bytes)}; ${deselectingText[waitingFor]}`)
  }

  return lines.map((line) => `  ${line}`)
}

function replicationLines(replication: Replication): string[] {
  const { state, wanted, copies, copiesWithAway, uncounted, groups, why, lost } = replication
  if (state === 'safe' && groups === 0 && copies === 0) return []

  const reason = why ? `: ${why}` : ''
  if (state === 'unknown') return [`copies: unknown${reason}`]
  if (uncounted) return [`copies: unknown until all holders have reported${reason}`, ...lostLines(lost)]

  const proven = copies > wanted ? copies : `${copies} of ${wanted}`
  const away = copiesWithAway > copies ? `, ${copiesWithAway - copies} more on machines that are offline` : ''
  const limit = copiesWithAway < wanted ? '; no other member can store one' : ''
  const word = state === 'safe' && copiesWithAway < 2 ? 'no more are wanted' : state
  const remark = state === 'safe' && !why ? limit : `; ${word}${reason}`

  return [`copies: ${proven} proven${away}${remark}`, ...lostLines(lost)]
}

function lostLines(lost: Replication['lost']): string[] {
  if (!lost || lost.files + lost.versions === 0) return []

  const hope = lost.away.length > 0 ? `; ${counted(lost.away.length, 'offline machine')} may still have them` : ''
  const lines = [`unreadable: ${counted(lost.files, 'file')} and ${counted(lost.versions, 'earlier version')}${hope}`]

  const word = lost.away.length > 0 ? 'unavailable' : 'lost'
  const paths = lost.paths.slice(0, pathsMost)
  for (const path of paths) lines.push(`${word}: ${path}`)
  if (lost.files > paths.length) lines.push(`${word}:${more(lost.files - paths.length)}`)

  return lines
}

function more(number: number): string {
  return number > 0 ? ` and ${number} more` : ''
}
