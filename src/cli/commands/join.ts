// `potluck join`: joins a cluster. On a terminal it first asks whether the members may read this machine's data. It
// works with or without a running peer.

import * as commands from '../../advice/commands.ts'
import type { Joined, Visible } from '../../api/cluster.ts'
import { counted, givenSize } from '../../core/units.ts'
import { adviceOn, suggestPresence } from '../../peer/health/presence/advice.ts'
import { hasBattery } from '../../peer/health/presence/battery.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { agrees, agreesDespiteInput } from '../agree.ts'
import { define, type OnPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { readInvite } from '../read-invite.ts'

export const registerJoin: Register = (parent) =>
  define(parent, {
    name: 'join',
    args: '<line...>',
    summary: 'join a cluster with an invite; works with or without a running peer',
    flags: [
      ['--dry-run', 'do not join; show which data on this machine the members of another cluster could read'],
      ['--yes', "do not ask before the members get this machine's data"],
    ],
    examples: ['potluck join potluck2-…', 'potluck join potluck2-… && potluck start', 'potluck join - < mail.txt'],
    async action(context, words, flags) {
      const { output, signal } = context
      const { line, isHub, hasRendezvous } = await readInvite(words, context)

      if (flags.dryRun) {
        await using peer = await context.readingPeer('join')
        const visible = await peer.joinPreview({ signal, ...(hasRendezvous && { line }) })
        if (visible.disclosure) output.say(`${rendezvousNotice} ${visible.disclosure}`)
        const text = visibleLines(visible).join('\n') || 'this machine has no data that the members could read'
        return await output.result(visible, text)
      }

      await using peer = await context.anyPeer('join')
      if (!isHub && !flags.yes) await agreeToShare({ peer, output, signal }, line)
      if (hasRendezvous) await agreeToRendezvous({ peer, output, signal }, line)
      const joined = await peer.join(line, { signal })

      const next = joined.connected
        ? 'this peer is now in the cluster'
        : `'${commands.start()}' will connect this peer to the cluster`
      await output.result(joined, await context.adaptAdvice(`joined; ${next}`))
      if (joined.unchecked)
        output.say(
          `this kind of invite is checked only then, and ends when the cluster gets a new secret; if the members refuse this machine, run '${commands.invite()}' on one of them`,
        )
      if (!isHub) await sayJoined({ peer, output, signal }, joined, joined.zone && context.customHome)
    },
  })

/**
 * On a terminal, lists the data that the members of another cluster would get, and asks. Throws CONFIRMATION_NEEDED if
 * the user declines.
 */
export async function agreeToShare({ peer, output, signal }: OnPeer, line: string): Promise<void> {
  if (!process.stderr.isTTY) return

  const { origin = 'other', ...visible } = await peer.joinPreview({ line, signal })
  const lines = visibleLines(visible)
  if (origin !== 'other' || lines.length === 0) return

  const question = `If you join, ${lines.join('\n')}\nJoin, and share all of that?`
  if ((await agreesDespiteInput(question, signal)) !== false) return

  output.say(
    `to keep this machine's data to yourself, join with another home directory: '${commands.inHome('DIR', commands.join('INVITE'))}'`,
  )
  throw new NodeError('CONFIRMATION_NEEDED', 'not confirmed; this machine has not joined')
}

/** If the invite would turn the rendezvous on, says what that discloses, and lets a user at a terminal decline. */
export async function agreeToRendezvous({ peer, output, signal }: OnPeer, line: string): Promise<void> {
  const { disclosure } = await peer.joinPreview({ line, signal })
  if (!disclosure) return

  output.say(`${rendezvousNotice} ${disclosure}`)
  if ((await agrees('use the rendezvous?', signal)) === false) await peer.config('rendezvous', 'off')
}

/** Reports the effects of a join. `home` is a non-default home directory, which the suggested commands must name. */
export async function sayJoined({ peer, output }: OnPeer, joined: Joined, home?: string): Promise<void> {
  if (joined.rendezvous)
    output.say(`the rendezvous is on; '${commands.inHome(home, commands.configRendezvous('off'))}' turns it off`)
  if (joined.keptRole)
    output.say(`this machine keeps its role, ${joined.keptRole}; '${commands.role()}' on an admin changes that`)
  if (joined.zone)
    output.say(
      `this machine is now in zone '${joined.zone}'; '${commands.inHome(home, commands.configZone('NAME'))}' changes that`,
    )
  if (joined.warning) output.say(`warning: ${joined.warning}`)
  for (const text of joinedLines(joined)) output.say(text)

  const { capacity = 0 } = await peer.config('capacity')
  if (Number(capacity) > 0)
    output.say(
      `this machine may now fetch up to ${givenSize(Number(capacity))} to keep for the others; '${commands.inHome(home, commands.configCapacity('20GB'))}' sets another limit`,
    )

  if ((await peer.config('presence')).presence === '')
    output.say(adviceOn(suggestPresence({ hasBattery: await hasBattery() }), home))
}

const rendezvousNotice =
  'this invite turns on the rendezvous, which connects machines in different houses without an open port:'

function visibleLines({ folders, pins, names, keys }: Visible, members: readonly string[] = []): string[] {
  const current = members.length > 0 ? ` (now ${members.join(', ')})` : ''
  const things: string[] = []
  if (folders.length > 0) {
    const noun = folders.length === 1 ? 'folder' : 'folders'
    things.push(`the ${noun} ${folders.join(', ')} with all earlier versions`)
  }
  if (pins > 0) things.push(counted(pins, 'pin'))
  if (names > 0) things.push(counted(names, 'name'))
  if (keys > 0) things.push(counted(keys, 'access key'))

  const lines: string[] = []
  if (things.length > 0) lines.push(`every member of the cluster${current} can read and change: ${things.join('; ')}`)
  if (keys > 0)
    lines.push(
      `an access key of this machine that is not limited to folders also opens the cluster's plain folders; see '${commands.keyLs()}'`,
    )

  return lines.map(oneLine)
}

function joinedLines({ visible, members, renamed }: Joined): string[] {
  if (!visible) return []

  const lines = visibleLines(visible, members)
  if (visible.folders.length > 0) lines.push(...renamedLines(renamed).map(oneLine))
  return lines
}

function renamedLines(renamed: Joined['renamed']): string[] {
  if (!renamed)
    return [
      `a folder whose name is already used in the cluster is kept separately under a new name; '${commands.folderLs()}' will show it`,
    ]

  return renamed.map(
    ({ from, to }) =>
      `the cluster has another folder ${from}, so this machine's is now ${to}; '${commands.folderMerge(to, from)}' merges them`,
  )
}
