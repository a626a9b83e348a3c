// `potluck disk`: manages the disks on which this machine stores blocks. The commands also work without a running peer.
import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { DiskInfo } from '../../api/disks.ts'
import type { Peer } from '../../api/operations.ts'
import { formatSize, parseSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { define, onAnyPeer, onReadingPeer, type Register } from '../define.ts'

export const registerDisks: Register = (parent) => {
  const disk = parent.command('disk').description('choose the disks on which this machine stores blocks')

  define(disk, {
    name: 'add',
    args: '<path>',
    summary: 'store new blocks in this directory, and no longer in the home directory unless that is added too',
    flags: [
      ['--size <size>', 'maximum size to store there, such as 500GB (default: as much as fits); 0 removes a limit'],
    ],
    examples: ['potluck disk add /mnt/big', 'potluck disk add /mnt/usb --size 500GB'],
    action: onAnyPeer('disk add', async ({ peer, output, signal }, [path = ''], flags) => {
      const size = flags.size === undefined ? undefined : parseSize(String(flags.size))
      const added = await peer.disks.add(localPath(path), { size, signal })
      await output.result(added, lineOf(added))
      for (const note of await notesOn(added, peer, signal)) output.say(note)
    }),
  })

  define(disk, {
    name: 'ls',
    summary: 'list the home directory and the added disks, with their states and their space',
    examples: ['potluck disk ls', 'potluck --json disk ls'],
    action: onReadingPeer('disk ls', async ({ peer, isHomeMissing, output, signal }) => {
      if (isHomeMissing) return
      for await (const info of peer.disks.list({ signal })) await output.result(info, lineOf(info))
    }),
  })

  define(disk, {
    name: 'remove',
    args: '<path>',
    summary: 'move the blocks of a disk to the others, and stop using it',
    flags: [['--lost', 'the disk is missing or has failed: remove it even though its blocks cannot be moved']],
    examples: ['potluck disk remove /mnt/old', 'potluck disk remove /mnt/dead --lost'],
    action: onReadingPeer('disk remove', async ({ peer, isHomeMissing, output, signal }, [path = ''], flags) => {
      if (isHomeMissing) throw new NodeError('HOME_INVALID', 'there is no store yet, so there is no disk to remove')

      const how = { lost: flags.lost === true, signal, onProgress: output.progress }
      const removed = await peer.disks.remove(localPath(path), how)
      await output.result(removed, `${removed.path}  is removed; ${formatSize(removed.moved)} moved`)

      if (removed.lost > 0)
        output.say(
          `${formatSize(removed.lost)} could not be read; a running peer fetches what other machines have, and '${commands.status()}' names what is lost`,
        )
    }),
  })
}

/** Refuses an empty argument, such as an unset shell variable, which would resolve to the working directory. */
function localPath(given: string): string {
  if (given === '') throw new NodeError('REQUEST_INVALID', 'the path of a disk cannot be empty')
  return resolve(expandPath(given))
}

function lineOf({ path, state, why, home, inUse, removing, size, used, free }: DiskInfo): string {
  const limit = size === null ? '' : ` of at most ${formatSize(size)}`
  const space = state === 'missing' || state === 'failed' ? '' : `, ${formatSize(free)} free`

  const notes: string[] = []
  if (home) notes.push('the home')
  if (removing) notes.push('being removed')
  else if (!inUse) notes.push('keeps only the catalog and earlier blocks')
  if (why) notes.push(why)

  const note = notes.length > 0 ? `  (${notes.join('; ')})` : ''
  return `${path}  ${state}  ${formatSize(used)}${limit} used${space}${note}`
}

async function notesOn(added: DiskInfo & { known: boolean }, peer: Peer, signal: AbortSignal): Promise<string[]> {
  const [home, ...others] = await Array.fromAsync(peer.disks.list({ signal }))
  const capacity = Number((await peer.config('capacity')).capacity)
  const isFirstAddedDisk = !added.known && !home!.inUse && others.length === 1

  const notes: string[] = []
  if (isFirstAddedDisk)
    notes.push(
      `new blocks no longer go to potluck's home directory; existing blocks stay there until '${commands.diskRemove(home!.path)}' moves them`,
    )
  if (added.sharesWith.length > 0)
    notes.push(
      `this directory is on the same file system as ${added.sharesWith.join(', ')}: they share their free space, and fail together`,
    )
  notes.push(
    `this machine offers ${formatSize(capacity)} to the cluster; '${commands.configCapacity('SIZE')}' changes that`,
  )

  return notes
}
