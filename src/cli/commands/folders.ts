// `potluck folder`: synchronizes folders between machines. The commands need a running peer. That peer runs on this
// machine, so local paths can be passed to it.

import { basename, resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { FolderEntry } from '../../api/folder-files.ts'
import type { FolderInfo, ListedFolder } from '../../api/folders.ts'
import { untilGap } from '../../core/inconclusive.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { mountLine } from '../../peer/mounts/text.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { partialFlag, partialOf } from '../partial.ts'
import { retentionFlag } from '../typed-flags.ts'
import { folderNotes } from './count-notes.ts'
import { offerKit } from './first-kit.ts'
import { readerLines, registerFolderAccess } from './folder-access.ts'
import { checkLines, registerFolderChecks, sayExisting } from './folder-checks.ts'
import { copyLines } from './folder-copies.ts'
import { registerFolderFiles } from './folder-files.ts'
import { registerFolderLocal, warnMissing } from './folder-local.ts'
import { convertingLines } from './folder-private.ts'
import { confirmDownload, confirmNewFolder, confirmRemoval, sayHidden } from './folder-questions.ts'
import { leanFlag, readsText, registerFolderMerge, registerFolderSet, retentionText } from './folder-set.ts'
import { massChangeLines, registerFolderSnapshots, snapshotLines } from './folder-snapshots.ts'
import { registerFolderThumbnail } from './folder-thumbnail.ts'
import { changeLine, registerVersions } from './folder-versions.ts'

interface Flags {
  name?: string
  keep?: string
  sendOnly?: boolean
  receiveOnly?: boolean
  disk?: boolean
  lean?: boolean
  only?: string[]
}

const oneWay: [string, string][] = [
  ['--send-only', 'send local changes, but do not apply those of other machines'],
  ['--receive-only', 'apply the changes of other machines, but do not send local ones'],
]

const noDirectory = 'no directory here'

const gettingStarted = `
Getting started:
  potluck folder share ~/photos          on the machine that has the files
  potluck folder open photos ~/photos    on each other machine`

export const registerFolders: Register = (parent) => {
  const folder = parent.command('folder').description('synchronize folders between machines, with version history')
  folder.addHelpText('after', gettingStarted)

  registerShare(folder)
  registerOpen(folder)
  registerCreate(folder)
  registerListings(folder)
  registerFolderSet(folder)
  registerFolderMerge(folder)
  registerFolderLocal(folder)
  registerFolderAccess(folder)
  registerFolderChecks(folder, statusText)
  registerVersions(folder)
  registerFolderSnapshots(folder)
  registerFolderFiles(folder)
  registerFolderThumbnail(folder)
  registerCloseAndRemove(folder)
}

const keepFlag: [string, string] = ['--keep <time>', 'how long versions are kept (default: 30d)']
const privateFlag: [string, string] = [
  '--private',
  "encrypt the folder, so that storage machines can keep it; only machines given access with 'folder grant' can read it",
]

const yesFlag: [string, string] = [
  '--yes',
  'create it even if a private folder that this machine cannot read may have the same name',
]

const downloadHelp = 'download files from a cloud without asking'

const registerShare: Register = (folder) => {
  define(folder, {
    name: 'share',
    args: '<path>',
    summary: 'share a local directory as a synchronized folder',
    flags: [
      ['--name <name>', 'name of the folder (default: the name of the directory)'],
      keepFlag,
      privateFlag,
      leanFlag,
      ...oneWay,
      ['--yes', `${downloadHelp}, and ${yesFlag[1]}`],
    ],
    examples: ['potluck folder share ~/photos', 'potluck folder share ~/Documents --name team/papers --keep 90d'],
    async action(context, [path = ''], flags) {
      const { output, signal } = context
      const { name, keep, lean } = flags as Flags
      await using peer = await context.runningPeer()

      const keepMs = retentionFlag(output, '--keep', keep)
      const options = { name, keepMs, lean, mode: modeOf(flags), private: flags.private as true | undefined, signal }
      const yes =
        flags.yes === true || (await confirmNewFolder({ peer, output, signal }, name ?? basename(resolve(path))))
      const shared = await confirmDownload({ peer, output, signal }, flags.yes, (download) =>
        peer.folders.share(resolve(path), { ...options, yes, download }),
      )

      await output.result(shared, `${shared.name}  ${shared.path}`)
      if (shared.note) output.warn(oneLine(`warning: ${shared.note}`))
      if (flags.private) await offerKit({ peer, output, signal }, shared.name)
      output.say(
        flags.private
          ? `to give another machine access: ${commands.folderGrant(shared.name, 'MACHINE')}`
          : `on another machine: ${commands.folderOpen(shared.name)}`,
      )
    },
  })
}

const registerOpen: Register = (folder) => {
  define(folder, {
    name: 'open',
    args: '<name> [path]',
    summary:
      'synchronize a shared folder to this machine; existing files at the path are merged into it, and none is deleted',
    flags: [
      ['--only <subpath...>', "keep only these paths here; 'folder select' changes them"],
      leanFlag,
      ...oneWay,
      ['--yes', downloadHelp],
    ],
    examples: [
      'potluck folder open photos',
      'potluck folder open team/papers ~/Documents',
      'potluck folder open photos ~/photos --only 2026 favorites',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = '', path = basename(name)], flags) => {
      const { only, lean } = flags as Flags
      const opened = await confirmDownload({ peer, output, signal }, flags.yes, (download) =>
        peer.folders.open(name, resolve(path), { only, lean, mode: modeOf(flags), download, signal }),
      )

      await output.result(opened, `${opened.name}  ${opened.path}`)
      if (opened.note) output.warn(oneLine(`warning: ${opened.note}`))
      warnMissing(output, opened.missing)
      sayExisting(output, opened.name, opened)
    }),
  })
}

const registerCreate: Register = (folder) => {
  define(folder, {
    name: 'create',
    args: '<name>',
    summary: 'create an empty folder without a local directory',
    flags: [keepFlag, privateFlag, yesFlag],
    examples: ['potluck folder create backups', 'potluck folder create team/scans --keep 90d'],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const keepMs = retentionFlag(output, '--keep', flags.keep)
      const yes = flags.yes === true || (await confirmNewFolder({ peer, output, signal }, name))
      const created = await peer.folders.create(name, {
        keepMs,
        yes,
        private: flags.private as true | undefined,
        signal,
      })

      await output.result(created, `${created.name}  created`)
      if (created.note) output.warn(oneLine(`warning: ${created.note}`))
      if (flags.private) await offerKit({ peer, output, signal }, created.name)
      output.say(`to add a file: ${commands.folderPut(created.name, 'FILE')}`)
    }),
  })
}

function entryLine({ name, type, size, files }: FolderEntry): string {
  if (type === 'folder') return oneLine(`${name}/  ${counted(files, 'file')}, ${formatSize(size)}`)
  return oneLine(`${name}  ${formatSize(size)}`)
}

function listedLine(
  { name, path, files, private: isPrivate, id }: ListedFolder,
  { isAmbiguous }: { isAmbiguous: boolean },
): string {
  const absence = files === null ? 'not open here' : noDirectory
  const line = `${name}  ${path ?? absence}`

  if (isAmbiguous && id) {
    const kind = isPrivate ? 'private' : 'plain'
    return `${line}  (${kind}; another folder has the same name, so in commands use its ID, ${id})`
  }
  return isPrivate ? `${line}  (private)` : line
}

const registerListings: Register = (folder) => {
  define(folder, {
    name: 'ls',
    args: '[name] [directory]',
    summary: 'list shared folders and their local paths, or the files in a folder',
    flags: [partialFlag],
    examples: ['potluck folder ls', 'potluck folder ls photos 2026'],
    action: onPeer(async ({ peer, output, signal }, [name, directory], flags) => {
      const options = { ...partialOf(flags), signal }
      if (name !== undefined) {
        for await (const entry of peer.folders.files(name, directory, options))
          await output.result(entry, entryLine(entry))
        return
      }

      // If members did not answer, print the partial list first, and throw that error afterwards.
      const gaps: unknown[] = []
      const folders = await Array.fromAsync(untilGap(peer.folders.list(options), (gap) => gaps.push(gap)))
      const byName = Map.groupBy(folders, (listed) => listed.name)
      for (const listed of folders) {
        const isAmbiguous = byName.get(listed.name)!.length > 1
        await output.result(listed, listedLine(listed, { isAmbiguous }))
      }

      await sayHidden({ peer, output, signal })
      if (gaps.length > 0) throw gaps[0]
    }),
  })

  define(folder, {
    name: 'status',
    args: '[name]',
    summary: 'show sync state, copies, machines that are behind, conflicts and recent changes',
    flags: [['--disk', "also measure the folder's extra disk usage (several seconds for 100,000 files)"]],
    examples: ['potluck folder status', 'potluck folder status photos --disk', 'potluck --json folder status photos'],
    action: onPeer(async ({ peer, output, signal }, [name], flags) => {
      const { disk = false } = flags as Flags
      for await (const info of peer.folders.status(name, { disk, signal })) await output.result(info, statusText(info))
    }),
  })
}

const registerCloseAndRemove: Register = (folder) => {
  define(folder, {
    name: 'close',
    args: '<name>',
    summary: 'stop synchronizing a folder on this machine; its files stay on disk',
    examples: ['potluck folder close photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const closed = await peer.folders.close(name, { signal })
      const files = closed.path === '' ? '' : `; its files stay in ${closed.path}`
      await output.result(closed, `${closed.name}  closed${files}`)

      output.say(
        'the stored copy of the folder stays on this machine for at least a week; to free that space sooner, open it again with --lean',
      )
    }),
  })

  define(folder, {
    name: 'rm',
    args: '<name>',
    summary: 'stop sharing a folder on all machines; only files in directories stay',
    flags: [['--yes', 'confirm that files which are in no directory will be deleted']],
    examples: ['potluck folder rm photos'],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const yes = flags.yes === true || (await confirmRemoval({ peer, output, signal }, name))
      const ended = await peer.folders.remove(name, { yes, signal })
      const fate = yes ? 'files that are in no directory will be deleted' : 'the files stay in its directories'
      await output.result(ended, `${ended.name}  ended; ${fate}`)

      output.say('the machines free the space of its copies only after 7 days')
      output.say(`its links end, except those made with --as-it-is-now; '${commands.linkRm()}' ends those`)
      output.say(`to restore the folder and its versions within 7 days: ${commands.pinRestore(ended.name)}`)
    }),
  })
}

function modeOf(flags: Record<string, unknown>): 'both' | 'send' | 'receive' {
  const { sendOnly = false, receiveOnly = false } = flags as Flags
  if (sendOnly && receiveOnly)
    throw new NodeError('REQUEST_INVALID', '--send-only and --receive-only cannot be combined: choose one')

  if (sendOnly) return 'send'
  return receiveOnly ? 'receive' : 'both'
}

const modeLines = {
  both: [],
  send: ['  send only: changes from other machines are not written to this disk'],
  receive: ['  receive only: changes on this disk are not sent, and have no copies'],
}

export function statusText(info: FolderInfo): string {
  const { name, mode = 'both', mounts = [], disk, systemFiles } = info
  const lines = [
    headline(info),
    ...massChangeLines(name, info),
    ...modeLines[mode],
    ...readerLines(info),
    ...convertingLines(info),
    ...mounts.map((mount) => `  ${mountLine(mount)}`),
    ...copyLines(info),
  ]
  if (process.stdout.isTTY) lines.push(...folderNotes(info))
  if (disk && disk.shared + disk.besides > 0) lines.push(`  ${costs(disk)}`)

  lines.push(
    ...info.behind.map(behindLine),
    ...problemLines(info),
    ...checkLines(name, info),
    ...info.conflicts.map(({ path }) => `  conflict: ${path}`),
    ...info.changes.map((change) => `  ${changeLine(change)}`),
    ...snapshotLines(info),
  )

  if (systemFiles?.length)
    lines.push(`  system files are left out ('!NAME' in .potluckignore shares one): ${systemFiles.join(', ')}`)
  lines.push(`  ${retentionText(info)}`)
  if (info.reads === 'available') lines.push(`  ${readsText(info.reads)}`)

  return lines.map(oneLine).join('\n')
}

function headline({ name, path, state, why, files, size, machines, mounts }: FolderInfo): string {
  const reason = why === undefined ? '' : `: ${why}`
  const spread = machines > 0 ? `, on ${counted(machines, 'machine')}` : ''
  const absence = mounts?.length ? '(mount only)' : `(${noDirectory})`

  return `${name}  ${state}${reason}  ${counted(files, 'file')}, ${formatSize(size)}${spread}  ${path || absence}`
}

function behindLine({ machine, files, bytes, why }: FolderInfo['behind'][number]): string {
  if (files === null) return `  ${machine} may lack some changes: ${why}`

  // A machine that has missed only deletions lacks no bytes, so count changes instead.
  const amount = bytes ? `${counted(files ?? 0, 'file')}, ${formatSize(bytes)}` : counted(files ?? 0, 'change')
  return `  ${machine} lacks ${amount}: ${why}`
}

/** Leaves out the held files, which are at the end of `problems`, because `checkLines` prints them. */
function problemLines({ problems, held }: FolderInfo): string[] {
  const heldCount = held?.paths.length ?? 0
  return problems.slice(0, problems.length - heldCount).map(({ path, why }) => `  not shared: ${path}: ${why}`)
}

/** Describes the disk space that a folder uses in addition to its files. */
function costs({ shared, besides, versions, snapshots }: NonNullable<FolderInfo['disk']>): string {
  const kept = snapshots === undefined ? '' : `, ${formatSize(snapshots)} for snapshots`
  const more = `${formatSize(besides)} besides its files (${formatSize(versions)} for earlier versions${kept})`
  const sharedPart = shared > 0 ? `${formatSize(shared)} shared with its files, ` : ''

  return `on this disk: ${sharedPart}${more}`
}
