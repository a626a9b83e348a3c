// `potluck follow`: lists and stops the directories that `get --follow` keeps equal to another person's link. The
// following itself is started by get-ticket.ts.
import { resolve } from 'node:path'
import type { FollowInfo } from '../../api/tickets.ts'
import { define, onReadingPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'

export const registerFollow: Register = (parent) => {
  const follow = parent.command('follow').description('list or stop the directories that follow a ticket')

  define(follow, {
    name: 'ls',
    summary: "list the directories that 'get --follow' keeps current",
    examples: ['potluck follow ls'],
    action: onReadingPeer('follow ls', async ({ peer, output, signal }) => {
      for await (const info of peer.follows.list({ signal })) await output.result(info, followLine(info))
    }),
  })

  define(follow, {
    name: 'rm',
    args: '<path>',
    summary: 'stop following; the files and the trash stay',
    examples: ['potluck follow rm ~/album'],
    action: onReadingPeer('follow rm', async ({ peer, output, signal }, [path = '']) => {
      const removed = await peer.follows.remove(resolve(path), { signal })
      await output.result(removed, `${oneLine(removed.path)}  is no longer followed; its files stay`)
    }),
  })
}

function followLine({ path, state, checked, why, updated, snapshot }: FollowInfo): string {
  const standing = checked ? `${state} at ${checked}` : state
  const lastChange = updated ? `, last changed ${updated}` : ''
  const kind = snapshot ? ', from a snapshot that never changes' : ''
  const reason = why ? `: ${why}` : ''

  return oneLine(`${path}  ${standing}${lastChange}${kind}${reason}`)
}
