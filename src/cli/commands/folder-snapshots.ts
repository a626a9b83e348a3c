// `potluck folder snapshot`, `snapshots`, `locks` and `dismiss`, and the lines of `folder status` about snapshots and
// mass changes (deletions or rewrites of many files). folder-versions.ts restores and compares snapshots.
import * as commands from '../../advice/commands.ts'
import type { LockedData, LockedFolderInfo, SnapshotInfo } from '../../api/folder-snapshots.ts'
import type { FolderInfo } from '../../api/folders.ts'
import { counted, formatSize } from '../../core/units.ts'
import { massChangeText } from '../../peer/health/mass-change-text.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { lockFlag } from '../typed-flags.ts'
import { shownTime } from './folder-versions.ts'

export const registerFolderSnapshots: Register = (folder) => {
  define(folder, {
    name: 'snapshot',
    args: '<name> <label>',
    summary: 'take a snapshot of a folder, which is kept until an admin removes it',
    flags: [
      ['--lock <time>', 'prevent its removal, even by an admin, for this long or until this date'],
      ['--remove', 'remove the snapshot permanently, on all machines'],
    ],
    examples: [
      'potluck folder snapshot photos before-cleanup',
      'potluck folder snapshot photos 2026-final --lock 365d',
      'potluck folder restore photos --snapshot before-cleanup',
      'potluck folder snapshot photos before-cleanup --remove',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = '', label = ''], flags) => {
      if (flags.remove && flags.lock !== undefined)
        throw new NodeError('REQUEST_INVALID', 'give either --lock or --remove')

      if (flags.remove) {
        const result = await peer.folders.removeSnapshot(name, label, { signal })
        await output.result(result, oneLine(`${result.name}  snapshot ${result.removed.join(', ')} removed`))
        return output.say(
          `content of the snapshot that is also an earlier version of a file stays until that version expires; '${commands.folderPurge()}' deletes it at once`,
        )
      }

      const lockMs = lockFlag(output, flags.lock)
      const taken = await peer.folders.snapshot(name, label, { lockMs, signal })
      await output.result(taken, snapshotLine(taken))

      if (taken.lockPending)
        output.say(
          `warning: the holders do not enforce the lock yet; keep this machine running until '${commands.wait()}' returns`,
        )
      for (const { message } of taken.unshared ?? [])
        output.say(`warning: the snapshot lacks some changes: ${oneLine(message)}`)

      output.say(
        taken.unshared?.length
          ? `restoring this snapshot would undo those changes too; to get a copy of it instead: ${commands.copySnapshot(name, taken.label)}`
          : `to restore this snapshot: ${commands.restoreSnapshot(name, taken.label)}`,
      )
    }),
  })

  define(folder, {
    name: 'snapshots',
    args: '<name>',
    summary: 'list the snapshots of a folder, oldest first',
    examples: ['potluck folder snapshots photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const snapshots = await Array.fromAsync(peer.folders.snapshots(name, { signal }))
      for (const snapshot of snapshots) await output.result(snapshot, snapshotLine(snapshot))
      if (snapshots.length === 0) output.say(`no snapshots; to take one: ${commands.folderSnapshot(name, 'LABEL')}`)
    }),
  })

  registerLocks(folder)

  define(folder, {
    name: 'dismiss',
    args: '<name> [label]',
    summary: 'dismiss the reports of mass changes, and remove the snapshots of the preceding states',
    examples: ['potluck folder dismiss photos', 'potluck folder dismiss photos mass-change-2026-12-24-180511'],
    action: onPeer(async ({ peer, output, signal }, [name = '', snapshot]) => {
      const result = await peer.folders.dismiss(name, { snapshot, signal })
      const text = result.removed.length > 0 ? `dismissed ${result.removed.join(', ')}` : 'no mass change to dismiss'
      await output.result(result, oneLine(`${result.name}  ${text}`))
    }),
  })
}

const statesShown = 20

const registerLocks: Register = (folder) =>
  define(folder, {
    name: 'locks',
    args: '[name]',
    summary:
      "list the locked content on this machine, including that of removed folders; 'folder restore --locked', 'folder recover --at' and 'kit restore --at' restore it",
    examples: [
      'potluck folder locks',
      'potluck folder locks backups',
      'potluck folder restore backups --locked --at 2d -o /tmp/backups',
    ],
    action: onPeer(async ({ peer, output, signal }, [name]) => {
      const folders = await Array.fromAsync(peer.folders.locks(name, { signal }))
      for (const locked of folders) {
        const { snapshots = [], states = [] } = locked
        const head = oneLine(`${locked.name ?? '(private)'}  ${locked.id}  ${lockedText(locked)}`)
        const details = [...snapshots.map(snapshotLine), ...states.slice(-statesShown).map(stateLine)]
        await output.result(locked, [head, ...details].join('\n  '))

        if (states.length > statesShown)
          output.say(`and ${counted(states.length - statesShown, 'earlier state')}; --json lists them`)
      }

      const subject = name === undefined ? 'nothing' : 'nothing of that folder'
      if (folders.length === 0) output.say(`${subject} is locked on this machine`)
    }),
  })

function stateLine({ label, at, files, size = 0 }: NonNullable<LockedFolderInfo['states']>[number]): string {
  const content = files === undefined ? '' : `  ${counted(files, 'file')}, ${formatSize(size)}`
  return `${label}  ${shownTime(Date.parse(at))}${content}`
}

function lockedText({ size, until, hold, capped, incomplete }: LockedData): string {
  const ends: string[] = []
  if (until) ends.push(`until ${shownTime(Date.parse(until))}`)
  if (hold) ends.push('by a legal hold')

  const what = incomplete ? 'under a lock, and INCOMPLETE here after a loss of blocks,' : 'locked here'
  const cap = capped ? "; this machine's lock.max ends a longer lock early" : ''
  return `${formatSize(size)} ${what} ${ends.join(' and ')}${cap}`
}

export function lockedLines(locked: readonly LockedFolderInfo[] = []): string[] {
  return locked.map((folder) => oneLine(`${folder.name ?? 'a private folder'}: ${lockedText(folder)}`))
}

function snapshotLine({ label, at, machine, files, size, local, lockedUntil, lostFiles }: SnapshotInfo): string {
  const content = `${counted(files, 'file')}, ${formatSize(size)}${local ? '  (only on this machine)' : ''}`
  const lost = lostFiles ? `  INCOMPLETE: no online machine has ${counted(lostFiles, 'file')}` : ''
  const lock = lockedUntil ? `  locked until ${shownTime(Date.parse(lockedUntil))}` : ''

  return oneLine(`${label}  ${shownTime(Date.parse(at))}  ${machine}  ${content}${lock}${lost}`)
}

export function massChangeLines(name: string, { massChanges = [] }: Pick<FolderInfo, 'massChanges'>): string[] {
  const lines: string[] = []
  for (const change of massChanges) {
    lines.push(
      `  ${massChangeText(name, change).what}`,
      `    to undo it: ${change.undo}`,
      `    if it was intended: ${commands.folderDismiss(name, change.snapshot)}`,
    )
    if (change.local) lines.push('    only this machine keeps the state from before that change')
  }

  return lines
}

export function snapshotLines(
  status: Pick<FolderInfo, 'locked' | 'snapshots' | 'keepMonthly' | 'keepYearly'>,
): string[] {
  const parts: string[] = []
  if (status.snapshots) parts.push(counted(status.snapshots, 'snapshot'))
  if (status.keepMonthly || status.keepYearly) parts.push(scheduleText(status))
  if (status.locked) parts.push(lockedText(status.locked))

  return parts.length > 0 ? [`  ${parts.join('; ')}`] : []
}

export function scheduleText({
  keepMonthly = 0,
  keepYearly = 0,
}: Pick<FolderInfo, 'keepMonthly' | 'keepYearly'>): string {
  return `${keepMonthly} monthly and ${keepYearly} yearly snapshots are kept`
}
