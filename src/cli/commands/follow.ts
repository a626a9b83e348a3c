// `potluck follow`: lists and stops what `get --follow` and `pin add --follow` keep current.
import { resolve } from 'node:path'
import type { FollowInfo } from '../../api/tickets.ts'
import { isIpnsPath, normalizeRef } from '../../core/input/pasted-ref.ts'
import { define, onReadingPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'

export const registerFollow: Register = (parent) => {
  const follow = parent.command('follow').description('list or stop the following of tickets and IPNS names')

  define(follow, {
    name: 'ls',
    summary: "list what 'get --follow' and 'pin add --follow' keep current",
    examples: ['potluck follow ls'],
    action: onReadingPeer('follow ls', async ({ peer, output, signal }) => {
      for await (const info of peer.follows.list({ signal })) await output.result(info, followLine(info))
    }),
  })

  define(follow, {
    name: 'rm',
    args: '<path>',
    summary: 'stop following a directory or /ipns/NAME; the files, the trash and the last pin stay',
    examples: ['potluck follow rm ~/album', 'potluck follow rm /ipns/k51…'],
    action: onReadingPeer('follow rm', async ({ peer, output, signal }, [path = '']) => {
      const subject = isIpnsPath(path) ? normalizeRef(path).replace('ipns://', '/ipns/') : resolve(path)
      const removed = await peer.follows.remove(subject, { signal })
      const rest = isIpnsPath(removed.path) ? 'its last version stays pinned' : 'its files stay'
      await output.result(removed, `${oneLine(removed.path)}  is no longer followed; ${rest}`)
    }),
  })
}

function followLine({ path, name, cid, previous, state, checked, why, updated, snapshot }: FollowInfo): string {
  const isBehind = state === 'waiting' || state === 'refused'
  const standing = checked ? `${state}${isBehind ? ', last checked' : ' at'} ${checked}` : state
  const lastChange = updated ? `, last changed ${updated}` : ''
  const kind = snapshot ? ', from a snapshot that never changes' : ''
  const source = name && name !== path ? `, from ${name}` : ''
  const versions = name && cid ? `, has ${cid}${previous ? ` after ${previous}` : ''}` : ''
  const reason = why ? `: ${why}` : ''

  return oneLine(`${path}  ${standing}${lastChange}${kind}${source}${versions}${reason}`)
}
