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
  const lines = [
    ...(shortage ? [`${shortage.why}; ${shortage.mend}`] : []),
    ...(history?.largest ?? []).map(
      ({ path, size, versions }) => `history: ${path}  ${formatSize(size)} in ${counted(versions, 'version')}`,
    ),
    ...(replication ? replicationLines(replication) : []),
    ...(lean || referenced
      ? [`${lean ? 'lean: ' : ''}${formatSize(referenced ?? 0)} referenced in the files here, not counted as a copy`]
      : []),
    ...(only ? [`selected: ${only.slice(0, pathsMost).join(', ')}${more(only.length - pathsMost)}`] : []),
    ...(deselecting
      ? [
          `deselected: ${counted(deselecting.files, 'file')}, ${formatSize(deselecting.bytes)}; ${deselectingText[deselecting.waitingFor]}`,
        ]
      : []),
  ]
  return lines.map((line) => `  ${line}`)
}

function replicationLines({ state, wanted, copies, copiesWithAway, groups, why, lost }: Replication): string[] {
  if (state === 'safe' && groups === 0 && copies === 0) return []
  const reason = why ? `: ${why}` : ''
  if (state === 'unknown') return [`copies: unknown${reason}`]
  const away = copiesWithAway > copies ? `, ${copiesWithAway - copies} more on machines that are offline` : ''
  const limit = copiesWithAway < wanted ? '; no other member can store one' : ''
  const lines = [
    `copies: ${copies > wanted ? copies : `${copies} of ${wanted}`} proven${away}${state === 'safe' && !why ? limit : `; ${state}${reason}`}`,
  ]
  if (!lost || lost.files + lost.versions === 0) return lines
  const paths = lost.paths.slice(0, pathsMost)
  const word = lost.away.length > 0 ? 'unavailable' : 'lost'
  const hope = lost.away.length > 0 ? `; ${counted(lost.away.length, 'offline machine')} may still have them` : ''
  return [
    ...lines,
    `unreadable: ${counted(lost.files, 'file')} and ${counted(lost.versions, 'earlier version')}${hope}`,
    ...paths.map((path) => `${word}: ${path}`),
    ...(lost.files > paths.length ? [`${word}:${more(lost.files - paths.length)}`] : []),
  ]
}

function more(number: number): string {
  return number > 0 ? ` and ${number} more` : ''
}
