// `folder scan`, `folder accept` and `folder revert`. Also converts a directory's warnings to the API's types.
// A held file is a local file that is neither shared nor overwritten until the user accepts or reverts it.
import * as commands from '../../../advice/commands.ts'
import type { ExistingFiles, HeldInfo } from '../../../api/folder-held.ts'
import type { FolderInfo } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { advise } from '../../../base/suggestions.ts'
import { times } from '../../../core/times.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { folderLimits } from '../../../folders/limits.ts'
import { holdExplanations } from '../../../folders/open/held-text.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { DiskStatus, Held, Warning } from '../../../folders/types.ts'
import { relativeFile } from '../../ground/folders/arguments.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { NodeError } from '../../home/errors.ts'
import { readSelection, withDirectory } from './local-options.ts'

export function folderChecks(
  { operations, needFolders }: FolderFilesDeps,
  statusOf: (folder: OpenFolder, signal: AbortSignal) => Promise<FolderInfo>,
): Pick<PeerFolders, 'scan' | 'accept' | 'revert'> {
  return {
    scan: (name, { quick = false, ...options } = {}) =>
      operations.run(options, async (signal) => {
        const folder = withDirectory(needFolders().need(name))
        if (!folder.options.isPaused) await folder.arrival.wait({ signal })
        await folder.disk.scan({ rehash: !quick, signal })
        return await statusOf(folder, signal)
      }),
    accept: (name, { paths, ...options } = {}) =>
      operations.run(options, async (signal) => await accept(needFolders().need(name), { name, paths, signal })),
    revert: (name, { paths, ...options } = {}) =>
      operations.run(options, async (signal) => await revert(needFolders().need(name), { name, paths, signal })),
  }
}

/** The files that the user decides on. `name` is the folder's name as it was typed. */
interface Choice {
  name: string
  paths: readonly string[] | undefined
  signal: AbortSignal
}

/** Shares held files. */
async function accept(folder: OpenFolder, { name, paths, signal }: Choice): ReturnType<PeerFolders['accept']> {
  withDirectory(folder).requireRunning()
  if (folder.options.mode === 'receive')
    throw new NodeError('REQUEST_INVALID', `'${name}' is receive-only here, and shares no local files`)

  const files = await folder.disk.accept!({ paths: chosenPaths(folder, paths), signal })
  requireMatch(files, paths)

  await folder.publish()
  return { name: folder.options.name, files }
}

/** Undoes local changes that were not shared. */
async function revert(folder: OpenFolder, { name, paths, signal }: Choice): ReturnType<PeerFolders['revert']> {
  const { disk, options } = folder
  const { held, state } = disk.status()

  const isOneWay = options.mode === 'receive' || folder.access === 'read'
  const isRevertible = isOneWay || held || state === 'paused'
  if (!isRevertible || !disk.revert)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`'${name}' is not receive-only here, and has no held files; '${commands.folderRestore()}' undoes changes that were shared`,
    )

  const reverted = await disk.revert({ paths: chosenPaths(folder, paths), signal })
  requireMatch(reverted.files + reverted.skipped.length, paths)
  return { name: options.name, ...reverted }
}

/** Parses paths in the folder, or full paths on disk. Undefined means all files. Throws SELECTION_INVALID. */
function chosenPaths({ options }: OpenFolder, paths: readonly string[] | undefined): string[] | undefined {
  if (paths === undefined) return undefined
  if (!Array.isArray(paths) || paths.length === 0)
    throw new NodeError('REQUEST_INVALID', 'paths must list at least one path')

  return readSelection(paths.map((path) => relativeFile(path, options.path) as string))
}

function requireMatch(fileCount: number, paths: readonly string[] | undefined): void {
  if (fileCount === 0 && paths)
    throw new FoldersError(
      'FOLDER_PATH_UNKNOWN',
      advise`no file at these paths is waiting to be accepted or reverted; see '${commands.folderStatus()}'`,
    )
}

/** Waits a moment for the comparison of a newly opened folder with the files that were in its directory. */
export async function comparisonOf(
  { clock }: { clock: Clock },
  current: () => OpenFolder | undefined,
  { signal }: Abortable,
): Promise<ExistingFiles> {
  const untilMs = clock.monotonicMs() + folderLimits.comparisonMs

  for (;;) {
    const { held, comparison, state } = current()?.disk.status() ?? {}
    const { isPending = false, conflictCopies = 0 } = comparison ?? {}
    const isDone = !isPending || state === 'paused' || clock.monotonicMs() >= untilMs
    if (isDone) {
      return {
        ...(held && { held: shownHeld(held) }),
        ...(conflictCopies > 0 && { conflictCopies }),
        ...(isPending && { comparing: true }),
      }
    }

    await sleep(clock, times.folderDiskPollMs, signal)
  }
}

function shownHeld({ reasons, ...held }: Held): HeldInfo {
  return { ...held, reasons: reasons.map((entry) => ({ ...entry, why: holdExplanations[entry.reason] })) }
}

const explanations: Record<Warning['losses'][number], string> = {
  'early date': 'its date is before 1970, and other machines get 1970-01-01 until the next scan',
  'syncthing rules':
    "Syncthing's ignore rules apply on this machine, and matching files are neither shared nor received; rename this file to turn the rules off",
  'left behind':
    'it is ignored and has not moved with its directory, because it is in use or has a SQLite journal, or its new path is taken or not ignored, or the move was interrupted; add an ignore rule for the new path before you move it, or it will be shared',
  'ignored before':
    "it is not shared, because an ignore rule for another directory may be meant for it, as after a move or an edit of the rule; make the two match, or add '!' and this path to .potluckignore to share it",
  stopped:
    'a .potluckignore in a subdirectory names it, so its changes are not shared; the folder keeps the earlier version until it is deleted there',
  evicted:
    'iCloud has evicted it from this lean folder; unless another machine has it, it has no copy until you download it',
  'special mode': 'its setuid, setgid or sticky bit is not shared',
  'hard links': 'it has hard links, and is a separate file on other machines',
  'local attributes': 'its extended attributes or ACL stay on this machine',
  date: 'this disk cannot store its date',
  mode: 'its permissions could not be set here',
  owner: 'the new version could not be given the previous owner',
  group: 'the new version could not be given the previous group',
  'extended attributes': 'the new version could not be given the previous extended attributes',
  journal: `database journals are not written, so the database on this disk may lack commits; '${commands.get()}' fetches both files`,
}

type ShownChecks = Pick<
  FolderInfo,
  'warnings' | 'systemFiles' | 'localChanges' | 'held' | 'fileSystems' | 'lastScan' | 'lastRehash'
>

export function shownChecks({
  warnings = [],
  systemFiles,
  localChanges = [],
  held,
  volumes = [],
  scannedAtMs,
  rehashedAtMs,
}: DiskStatus): ShownChecks {
  const iso = (atMs: number | undefined): string | null => (atMs === undefined ? null : new Date(atMs).toISOString())

  return {
    warnings: warnings.map(({ path, losses }) => ({
      path,
      losses: [...losses],
      why: losses.map((loss) => explanations[loss]).join('; '),
    })),
    ...(systemFiles && { systemFiles: [...systemFiles] }),
    localChanges: [...localChanges],
    ...(held && { held: shownHeld(held) }),
    fileSystems: [...volumes],
    lastScan: iso(scannedAtMs),
    lastRehash: iso(rehashedAtMs),
  }
}
