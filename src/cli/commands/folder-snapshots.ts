// `potluck folder snapshot`, `snapshots` and `dismiss`, and the lines of `folder status` about snapshots and mass changes.
// `folder restore` and `folder diff` accept the labels.
import type { SnapshotInfo } from '../../api/folder-snapshots.ts'
import type { FolderInfo } from '../../api/folders.ts'
import { shellWord } from '../../base/shell-word.ts'
import { formatSize } from '../../core/units.ts'
import { massChangeText } from '../../operations/folders/mass-change-text.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { count, shownTime } from './folder-versions.ts'

export const registerFolderSnapshots: Register = (folder) => {
  define(folder, {
    name: 'snapshot',
    args: '<name> <label>',
    summary: 'keep the present state of a folder until an admin removes it',
    flags: [['--remove', 'remove the snapshot permanently, on all machines']],
    examples: [
      'potluck folder snapshot photos before-cleanup',
      'potluck folder restore photos --snapshot before-cleanup',
      'potluck folder snapshot photos before-cleanup --remove',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = '', label = ''], flags) => {
      if (flags.remove) {
        const result = await peer.folders.removeSnapshot(name, label, { signal })
        return await output.result(result, oneLine(`${result.name}  snapshot ${result.removed.join(', ')} removed`))
      }
      const taken = await peer.folders.snapshot(name, label, { signal })
      await output.result(taken, snapshotLine(taken))
      output.say(`to go back to it: potluck folder restore ${shellWord(name)} --snapshot ${shellWord(taken.label)}`)
    }),
  })
  define(folder, {
    name: 'snapshots',
    args: '<name>',
    summary: 'list the snapshots of a folder, oldest first',
    examples: ['potluck folder snapshots photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const all = await Array.fromAsync(peer.folders.snapshots(name, { signal }))
      for (const one of all) await output.result(one, snapshotLine(one))
      if (all.length === 0) output.say(`no snapshots; to take one: potluck folder snapshot ${shellWord(name)} LABEL`)
    }),
  })
  define(folder, {
    name: 'dismiss',
    args: '<name> [label]',
    summary: 'end the reports of mass changes, and remove the snapshots of the states before them',
    examples: ['potluck folder dismiss photos', 'potluck folder dismiss photos mass-change-2026-12-24-180511'],
    action: onPeer(async ({ peer, output, signal }, [name = '', snapshot]) => {
      const result = await peer.folders.dismiss(name, { snapshot, signal })
      const text = result.removed.length > 0 ? `dismissed ${result.removed.join(', ')}` : 'no mass change to dismiss'
      await output.result(result, oneLine(`${result.name}  ${text}`))
    }),
  })
}

function snapshotLine({ label, at, machine, files, size, local }: SnapshotInfo): string {
  const content = `${count(files, 'file')}, ${formatSize(size)}${local ? '  (only on this machine)' : ''}`
  return oneLine(`${label}  ${shownTime(Date.parse(at))}  ${machine}  ${content}`)
}

export function massChangeLines(name: string, { massChanges = [] }: Pick<FolderInfo, 'massChanges'>): string[] {
  return massChanges.flatMap((one) => [
    `  ${massChangeText(name, one).what}`,
    `    to undo it: ${one.undo}`,
    ...(one.deletedOnly ? [] : ['      that also undoes later changes, which stay as versions; --dry-run lists them']),
    `    if it was intended: potluck folder dismiss ${shellWord(name)} ${shellWord(one.snapshot)}`,
    ...(one.local ? ['    only this machine keeps the state before it'] : []),
  ])
}

export function snapshotLines(status: Pick<FolderInfo, 'snapshots' | 'keepMonthly' | 'keepYearly'>): string[] {
  const isScheduled = status.keepMonthly || status.keepYearly
  const parts = [
    ...(status.snapshots ? [count(status.snapshots, 'snapshot')] : []),
    ...(isScheduled ? [scheduleText(status)] : []),
  ]
  return parts.length > 0 ? [`  ${parts.join('; ')}`] : []
}

export function scheduleText({
  keepMonthly = 0,
  keepYearly = 0,
}: Pick<FolderInfo, 'keepMonthly' | 'keepYearly'>): string {
  return `${keepMonthly} monthly and ${keepYearly} yearly snapshots are kept`
}
