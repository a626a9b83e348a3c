// `potluck folder scan` and `folder revert`, and the lines of `folder status` about the checks of the local disk.
import type { FolderInfo } from '../../api/folders.ts'
import { shellWord } from '../../base/shell-word.ts'
import { FilesError } from '../../files/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { count } from './folder-versions.ts'

/** Lines of one kind in a status; `--json` has more. */
const linesMost = 20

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
    name: 'revert',
    args: '<name>',
    summary: 'undo the local changes of a receive-only folder; changed and added files are moved out of it',
    examples: ['potluck folder revert photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const reverted = await peer.folders.revert(name, { signal })
      await output.result(reverted, `${reverted.name}  ${count(reverted.files, 'local change')} reverted`)
      for (const directory of reverted.savedIn) output.say(`the local files are kept in ${directory}`)
      for (const { path, why } of reverted.skipped.slice(0, linesMost))
        output.say(oneLine(`not reverted: ${path}: ${why}`))
      if (reverted.skipped.length > 0)
        throw new FilesError('DISK_FAILED', `${count(reverted.skipped.length, 'local change')} could not be reverted`)
    }),
  })
}

type Checks = Pick<FolderInfo, 'warnings' | 'localChanges' | 'lastScan' | 'lastRehash' | 'fileSystems'>

export function checkLines(
  name: string,
  { warnings = [], localChanges = [], fileSystems = [], lastScan, lastRehash }: Checks,
): string[] {
  const lines = [
    ...(lastScan
      ? [`last full scan: ${localTime(lastScan)}; last rehash: ${lastRehash ? localTime(lastRehash) : 'not yet'}`]
      : []),
    ...fileSystems.flatMap(limitLine),
    ...first(warnings.map(({ path, why }) => `warning: ${path}: ${why}`)),
    ...first(localChanges.map(({ path, change }) => `${change} locally: ${path}`)),
    ...(localChanges.length > 0 ? [`to undo local changes: potluck folder revert ${shellWord(name)}`] : []),
  ]
  return lines.map((line) => `  ${line}`)
}

function limitLine({ path, probed, modes, symlinks, foldsCase }: NonNullable<Checks['fileSystems']>[number]): string[] {
  const lacks = [
    !modes && 'permissions',
    !symlinks && 'symbolic links',
    foldsCase && 'names that differ only in case',
  ].filter(Boolean)
  return probed && lacks.length > 0
    ? [`${path === '' ? 'this disk' : `the disk at ${path}`} cannot store: ${lacks.join(', ')}`]
    : []
}

function first(lines: string[]): string[] {
  return lines.length <= linesMost ? lines : [...lines.slice(0, linesMost), 'and more; --json lists up to 1,000']
}

function localTime(iso: string): string {
  return new Date(iso).toLocaleString('sv')
}
