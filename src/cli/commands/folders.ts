// `potluck folder`: folders that are the same on several machines. Each command is one operation of the running peer; paths are of this
// machine, as the peer's home is.

import { basename, resolve } from 'node:path'
import type { FolderInfo } from '../../api/folders.ts'
import { shellWord } from '../../base/shell-word.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { durationFlag } from '../typed-flags.ts'
import { checkLines, registerFolderChecks } from './folder-checks.ts'
import { registerFolderFiles } from './folder-files.ts'
import { registerFolderSet, retentionText } from './folder-set.ts'
import { count, line, registerVersions } from './folder-versions.ts'

interface Flags {
  name?: string
  keep?: string
  sendOnly?: boolean
  receiveOnly?: boolean
  disk?: boolean
}

const oneWay: [string, string][] = [
  ['--send-only', 'send local changes, but do not apply those of other machines'],
  ['--receive-only', 'apply the changes of other machines, but do not send local ones'],
]

export const registerFolders: Register = (parent) => {
  const folder = parent.command('folder').description('synchronize folders between machines, with version history')
  define(folder, {
    name: 'share',
    args: '<path>',
    summary: 'share a local directory as a synchronized folder',
    flags: [
      ['--name <name>', 'name of the folder (default: the name of the directory)'],
      ['--keep <time>', 'how long versions are kept (default: 30d)'],
      ...oneWay,
    ],
    examples: ['potluck folder share ~/photos', 'potluck folder share ~/Documents --name team/papers --keep 90d'],
    async action(context, [path = ''], flags) {
      const { output, signal } = context
      const { name, keep } = flags as Flags
      await using peer = await context.runningPeer()
      const keepMs = durationFlag(output, '--keep', keep)
      const shared = await peer.folders.share(resolve(path), { name, keepMs, mode: modeOf(flags), signal })
      await output.result(shared, `${shared.name}  ${shared.path}`)
      output.say(`on another machine: potluck folder open ${shellWord(shared.name)}`)
    },
  })
  define(folder, {
    name: 'open',
    args: '<name> [path]',
    summary: 'synchronize a shared folder to this machine; existing files at the path are merged into it',
    flags: oneWay,
    examples: ['potluck folder open photos', 'potluck folder open team/papers ~/Documents'],
    action: onPeer(async ({ peer, output, signal }, [name = '', path = basename(name)], flags) => {
      const opened = await peer.folders.open(name, resolve(path), { mode: modeOf(flags), signal })
      await output.result(opened, `${opened.name}  ${opened.path}`)
    }),
  })
  define(folder, {
    name: 'ls',
    summary: 'list shared folders and their local paths',
    examples: ['potluck folder ls'],
    action: onPeer(async ({ peer, output, signal }) => {
      for await (const one of peer.folders.list({ signal }))
        await output.result(one, `${one.name}  ${one.path ?? 'not open here'}`)
    }),
  })
  define(folder, {
    name: 'status',
    args: '[name]',
    summary: 'show sync state, machines that are behind, conflicts and recent changes',
    flags: [['--disk', "also measure the folder's extra disk usage (several seconds for 100,000 files)"]],
    examples: ['potluck folder status', 'potluck folder status photos --disk', 'potluck --json folder status photos'],
    action: onPeer(async ({ peer, output, signal }, [name], flags) => {
      const { disk = false } = flags as Flags
      for await (const info of peer.folders.status(name, { disk, signal })) await output.result(info, text(info))
    }),
  })
  registerFolderSet(folder)
  registerFolderChecks(folder, text)
  registerVersions(folder)
  registerFolderFiles(folder)
  registerEnds(folder)
}

const registerEnds: Register = (folder) => {
  define(folder, {
    name: 'close',
    args: '<name>',
    summary: 'stop synchronizing a folder on this machine; its files stay on disk',
    examples: ['potluck folder close photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const closed = await peer.folders.close(name, { signal })
      await output.result(closed, `${closed.name}  closed; its files stay in ${closed.path}`)
    }),
  })
  define(folder, {
    name: 'rm',
    args: '<name>',
    summary: 'stop sharing a folder on all machines; its files stay on disk',
    examples: ['potluck folder rm photos'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const ended = await peer.folders.remove(name, { signal })
      await output.result(ended, `${ended.name}  ended; the files stay on all machines`)
      output.say(`for 7 days this brings it back, with its versions: potluck pin restore ${shellWord(ended.name)}`)
    }),
  })
}

function modeOf(flags: Record<string, unknown>): 'both' | 'send' | 'receive' {
  const { sendOnly = false, receiveOnly = false } = flags as Flags
  if (sendOnly && receiveOnly)
    throw new NodeError('REQUEST_INVALID', 'a folder that neither sends nor receives does nothing: choose one')
  return sendOnly ? 'send' : receiveOnly ? 'receive' : 'both'
}

const modeLines = {
  both: [],
  send: ['  send only: what others have changed is in the folder, and not on this disk'],
  receive: ['  receive only: what was changed on this disk is not sent, and has no copies'],
}

function text({
  name,
  path,
  mode = 'both',
  state,
  why,
  files,
  size,
  machines,
  behind,
  problems,
  conflicts,
  changes,
  disk,
  keep,
  keepLimit,
  ...checks
}: FolderInfo): string {
  const lines = [
    `${name}  ${state}${why === undefined ? '' : `: ${why}`}  ${count(files, 'file')}, ${formatSize(size)}, on ${count(machines, 'machine')}  ${path}`,
    ...modeLines[mode],
    ...(disk && disk.shared + disk.besides > 0 ? [`  ${costs(disk)}`] : []),
    ...behind.map(({ machine, files, bytes, why }) => {
      // What was deleted is lacked too.
      const amount = bytes ? `${count(files ?? 0, 'file')}, ${formatSize(bytes)}` : count(files ?? 0, 'change')
      const lacks = files === null ? 'may lack something' : `lacks ${amount}`
      return `  ${machine} ${lacks}: ${why}`
    }),
    ...problems.map(({ path, why }) => `  not shared: ${path}: ${why}`),
    ...checkLines(name, checks),
    ...conflicts.map(({ path }) => `  conflict: ${path}`),
    ...changes.map((change) => `  ${line(change)}`),
    // A running peer of an older release does not report it.
    ...(keep ? [`  ${retentionText({ keep, keepLimit })}`] : []),
  ]
  return lines.map(oneLine).join('\n')
}

/** What a folder takes besides its files. */
function costs({ shared, besides, versions }: NonNullable<FolderInfo['disk']>): string {
  const more = `${formatSize(besides)} besides its files (${formatSize(versions)} for earlier versions)`
  return `on this disk: ${shared > 0 ? `${formatSize(shared)} shared with its files, ` : ''}${more}`
}
