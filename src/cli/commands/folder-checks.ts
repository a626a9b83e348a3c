// `potluck folder scan`, `accept` and `revert`, and the lines of `folder status` about the checks of the local disk.
// A *held* file is a local file that is neither shared nor overwritten until the user accepts, reverts or changes it.
import * as commands from '../../advice/commands.ts'
import type { ExistingFiles } from '../../api/folder-held.ts'
import type { FolderInfo } from '../../api/folders.ts'
import { FilesError } from '../../content/files/errors.ts'
import { counted } from '../../core/units.ts'
import { define, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { shownTime } from './folder-versions.ts'

/** The maximum number of lines of each kind in a status. `--json` lists more. */
const linesMax = 20

export function registerFolderChecks(folder: Parameters<Register>[0], statusText: (info: FolderInfo) => string): void {
  define(folder, {
    name: 'scan',
    args: '<name>',
    summary: 'check every file of a folder on this disk now, and show its status',
    flags: [['--quick', 'compare sizes and times only, without reading unchanged files']],
    examples: ['potluck folder scan photos', 'potluck folder scan photos --quick'],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const info = await peer.folders.scan(name, { quick: flags.quick === true, signal })
      await output.result(info, statusText(info))
    }),
  })

  define(folder, {
    name: 'accept',
    args: '<name> [path...]',
    summary: "make the held files on this disk the folder's current versions",
    examples: ['potluck folder accept photos', 'potluck folder accept photos 2026/beach.jpg'],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...paths]) => {
      const accepted = await peer.folders.accept(name, { ...(paths.length > 0 && { paths }), signal })
      await output.result(accepted, `${accepted.name}  ${counted(accepted.files, 'held file')} accepted`)
    }),
  })

  define(folder, {
    name: 'revert',
    args: '<name> [path...]',
    summary:
      'replace held files, and local changes in a receive-only folder, with the shared state; the local files are moved aside',
    examples: ['potluck folder revert photos', 'potluck folder revert photos 2026/beach.jpg'],
    action: onPeer(async ({ peer, output, signal }, [name = '', ...paths]) => {
      const reverted = await peer.folders.revert(name, { ...(paths.length > 0 && { paths }), signal })
      await output.result(reverted, `${reverted.name}  ${counted(reverted.files, 'local change')} reverted`)

      for (const directory of reverted.savedIn) output.say(`the local files are kept in ${directory}`)
      for (const { path, why } of reverted.skipped.slice(0, linesMax))
        output.say(oneLine(`not reverted: ${path}: ${why}`))
      if (reverted.skipped.length > 0)
        throw new FilesError('DISK_FAILED', `${counted(reverted.skipped.length, 'local change')} could not be reverted`)
    }),
  })
}

type Checks = Pick<FolderInfo, 'warnings' | 'localChanges' | 'held' | 'lastScan' | 'lastRehash' | 'fileSystems'>

export function checkLines(
  name: string,
  { warnings = [], localChanges = [], held, fileSystems = [], lastScan, lastRehash }: Checks,
): string[] {
  const lines: string[] = []
  if (lastScan) {
    const rehash = lastRehash ? shownTime(Date.parse(lastRehash)) : 'not yet'
    lines.push(`last full scan: ${shownTime(Date.parse(lastScan))}; last rehash: ${rehash}`)
  }

  lines.push(
    ...fileSystems.flatMap(limitLine),
    ...heldLines(held),
    ...truncated(warnings.map(({ path, why }) => `warning: ${path}: ${why}`)),
    ...truncated(localChanges.map(({ path, change }) => `${change} locally: ${path}`)),
  )
  if (localChanges.length > 0) lines.push(`to undo local changes: ${commands.folderRevert(name)}`)

  return lines.map((line) => `  ${line}`)
}

/** Reports what happened to the files that a directory already had when a folder was opened in it. */
export function sayExisting(
  output: Pick<Output, 'say'>,
  name: string,
  { held, conflictCopies, comparing }: ExistingFiles,
): void {
  if (conflictCopies)
    output.say(`${counted(conflictCopies, 'file')} differed from the folder; each is kept as a conflict copy`)

  for (const line of heldLines(held)) output.say(oneLine(line))
  if (held)
    output.say(
      `held files stay on this disk: '${commands.folderAccept(name)}' shares them, '${commands.folderRevert(name)}' removes them from the directory`,
    )
  if (comparing)
    output.say(`existing files are still being compared, and none is deleted; see '${commands.folderStatus(name)}'`)
}

function heldLines(held: FolderInfo['held']): string[] {
  if (!held) return []
  const whys = new Map(held.reasons.map(({ reason, why }) => [reason, why]))
  return truncated(held.paths.map(({ path, reason }) => `held: ${path}: ${whys.get(reason)}`))
}

function limitLine({ path, probed, modes, symlinks, foldsCase }: NonNullable<Checks['fileSystems']>[number]): string[] {
  const lacks: string[] = []
  if (!modes) lacks.push('permissions')
  if (!symlinks) lacks.push('symbolic links')
  if (foldsCase) lacks.push('names that differ only in case')
  if (!probed || lacks.length === 0) return []

  const disk = path === '' ? 'this disk' : `the disk at ${path}`
  return [`${disk} cannot store: ${lacks.join(', ')}`]
}

function truncated(lines: string[]): string[] {
  return lines.length <= linesMax ? lines : [...lines.slice(0, linesMax), 'and more; --json lists up to 1,000']
}
