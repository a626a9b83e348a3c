// `potluck mount` and `potluck unmount`. Listing and unmounting also work while no peer runs.
import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { expandPath } from '../../peer/home/local-path.ts'
import { localText, mountLine, stagedText } from '../../peer/mounts/text.ts'
import { define, onPeer, onReadingPeer, type Register } from '../define.ts'

const list = onReadingPeer('mount', async ({ peer, output, signal }) => {
  const mounts = await Array.fromAsync(peer.mounts.list({ signal }))
  for (const mount of mounts) await output.result(mount, mountLine(mount))
  if (mounts.length === 0) output.say(`no folder is mounted; '${commands.mount('NAME', 'DIR')}' mounts one`)
})

const add = onPeer(async ({ peer, output, signal }, [name = '', path], flags) => {
  const added = await peer.mounts.add(name, localPath(path), { readOnly: flags.readOnly === true, signal })
  await output.result(added, mountLine(added))

  const { capacity } = await peer.config('capacity')
  if (capacity)
    output.say(
      `this machine still stores copies for the cluster, up to ${formatSize(Number(capacity))}; on a small disk, '${commands.configCapacity('0')}' leaves them to the others`,
    )
})

export const registerMounts: Register = (parent) => {
  define(parent, {
    name: 'mount',
    args: '[name] [dir]',
    summary:
      'mount a folder on an empty directory and fetch its files on demand; the mount persists across restarts; without arguments, list the mounts',
    flags: [['--read-only', 'refuse all changes']],
    examples: ['potluck mount photos ~/photos', 'potluck mount films ~/films --read-only', 'potluck mount'],
    action(context, args, flags) {
      const run = args[0] === undefined ? list : add
      return run(context, args, flags)
    },
  })

  define(parent, {
    name: 'unmount',
    args: '<dir>',
    summary: 'unmount a folder, even without a running peer; changes that cannot be shared yet are shared later',
    flags: [['--force', 'unmount even if the mount is in use, or has changes for a folder that is gone or revoked']],
    examples: ['potluck unmount ~/photos', 'potluck unmount ~/photos --force'],
    action: onReadingPeer('unmount', async ({ peer, output, signal }, [path], flags) => {
      const removed = await peer.mounts.remove(localPath(path), { force: flags.force === true, signal })
      await output.result(removed, `${removed.name} is unmounted from ${removed.path}`)

      if (removed.localIn) output.say(`${localText(removed.localIn)}; the next mount of this folder shows them again`)
      if (removed.keptIn)
        output.say(
          `the folder cannot accept the mount's unshared changes; they are saved in ${removed.keptIn}, under 'files' or, with zeros for parts that were never fetched, 'incomplete'`,
        )
      else if (removed.staged !== 0)
        output.say(
          `${stagedText(removed)}; a running peer shares them when it can; if the folder is gone or revoked, --force saves them as ordinary files`,
        )
    }),
  })
}

function localPath(given: string | undefined): string {
  if (!given) throw new NodeError('REQUEST_INVALID', 'name the directory of the mount, such as ~/photos')
  return resolve(expandPath(given))
}
