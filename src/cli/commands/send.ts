// `potluck send`, which gives another person a ticket or uploads with theirs, and `potluck follow`.

import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { FollowInfo, Sent } from '../../api/tickets.ts'
import { disclosureOf } from '../../core/rendezvous.ts'
import { counted, formatSize } from '../../core/units.ts'
import { type Config, parseSetting } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import { passwordFlag } from '../ask.ts'
import type { Context } from '../context.ts'
import { define, onReadingPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { expiresFlag } from '../typed-flags.ts'
import { hiddenLines, ignoredLines, specialLines } from './contents-text.ts'

type Flags = Record<string, unknown>

const importStandalone = () => import('../../peer/tickets/standalone.ts')
const refusedListedMax = 5

export const registerSend: Register = (parent) => {
  define(parent, {
    name: 'send',
    args: '<path>',
    summary:
      'print a ticket for a file or directory, and serve it until interrupted; works with or without a running peer',
    flags: [
      ['--to <ticket>', "add the files, without their directories, to the folder of an upload link's ticket"],
      ['--expires <time>', 'stop after a duration or on a date, such as 2h'],
      [
        '--password',
        'require a password, or with --to give one; it is read from a prompt or the first line of piped stdin',
      ],
      ['--listen <multiaddr>', 'without a running peer: the address to listen on (default: a free port)', 'repeats'],
      ['--rendezvous <nodes>', 'without a running peer: off, public or HOST:PORT,... (default: the setting)'],
    ],
    examples: [
      'potluck send ~/project',
      'potluck send talk.mp4 --expires 2h --password',
      'potluck send party/ --to potluckticket1-…',
    ],
    action(context, [path = ''], flags) {
      if (path === '') throw new NodeError('REQUEST_INVALID', 'the path to send is empty')

      const run = flags.to === undefined ? send : upload
      return run(context, resolve(path), flags)
    },
  })

  registerFollow(parent)
}

async function send(context: Context, path: string, flags: Flags): Promise<void> {
  const { output, signal } = context
  const givenSettings = (['listen', 'rendezvous'] as const).filter((key) => flags[key] !== undefined)
  const settings: Partial<Config> = Object.fromEntries(
    givenSettings.map((key) => [key, parseSetting(key, flags[key], `--${key}`)]),
  )

  await using peer = await context.peerIfRunning()
  if (peer && givenSettings.length > 0)
    throw new NodeError(
      'REQUEST_INVALID',
      `the running peer sends with its own settings: use '${commands.config(givenSettings[0]!)}' instead of --${givenSettings[0]}`,
    )
  if (!peer) await context.requireOwner()
  if (settings.rendezvous && settings.rendezvous !== 'off')
    output.say(`with the rendezvous, ${disclosureOf(settings.rendezvous)}`)

  const options = {
    expiresMs: expiresFlag(output, flags.expires),
    password: await passwordFlag(flags, signal),
    signal,
    onProgress: output.progress,
  }

  countBuffersAsHeap()
  const sending = peer
    ? peer.send(path, options)
    : (await importStandalone()).sendAlone(context.home, path, settings, options)
  for await (const sent of sending) await reportSent(output, sent)

  output.say('the ticket has ended')
}

async function reportSent(output: Output, sent: Sent): Promise<void> {
  await output.result(sent, sent.ticket, sent.ticket)

  const { contents } = sent
  if (contents) {
    for (const line of [...hiddenLines(contents), ...ignoredLines(contents.leftOut)]) output.say(line)
    // The user cannot expect these to be missing, so `--quiet` does not hide them.
    for (const line of specialLines(contents.leftOut)) output.warn(line)
  }
  output.say(sent.note)
  output.say(
    `sending ${counted(sent.files, 'file')}, ${formatSize(sent.size)}, until interrupted; the other person runs '${commands.get('TICKET')}'`,
  )
}

async function upload(context: Context, path: string, flags: Flags): Promise<void> {
  const { output, signal } = context
  const unused = ['expires', 'listen', 'rendezvous'].find((key) => flags[key] !== undefined)
  if (unused) throw new NodeError('REQUEST_INVALID', `--${unused} cannot be used with --to`)

  const ticket = String(flags.to)
  const options = { password: await passwordFlag(flags, signal), signal, onProgress: output.progress }
  await using peer = await context.peerIfRunning()
  if (!peer) await context.requireOwner()
  const uploaded = peer
    ? await peer.sendTo(path, ticket, options)
    : await (await importStandalone()).uploadAlone(context.home, path, ticket, options)

  const { files, size, refused } = uploaded
  await output.result(uploaded, `${counted(files, 'file')}, ${formatSize(size)}, sent into the link's directory`)
  if (files > 1) output.say('they arrive side by side, without their directories')
  if (uploaded.leftOut) for (const line of ignoredLines(uploaded.leftOut)) output.say(line)

  const listed = refused.slice(0, refusedListedMax).map((name) => `\n  ${oneLine(name)}`)
  if (listed.length > 0)
    output.warn(`${refused.length} not sent, since a link takes no hidden or special files:${listed.join('')}`)
}

const registerFollow: Register = (parent) => {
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

function followLine({ path, state, checked, why, updated }: FollowInfo): string {
  const standing = checked ? `${state} at ${checked}` : state
  const lastChange = updated ? `, last changed ${updated}` : ''
  const reason = why ? `: ${why}` : ''

  return oneLine(`${path}  ${standing}${lastChange}${reason}`)
}
