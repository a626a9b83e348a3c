// `potluck send`, which gives another person a ticket, and reports what becomes of it. send-to.ts uploads with
// another person's ticket instead.

import { resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { Sent } from '../../api/tickets.ts'
import type { OnProgress } from '../../core/ports.ts'
import { disclosureOf } from '../../core/rendezvous.ts'
import { counted, formatSize } from '../../core/units.ts'
import { type Config, parseSetting } from '../../peer/home/config.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { passwordFlag } from '../ask.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'
import { loaded } from '../loaded.ts'
import { type Output, oneLine } from '../output.ts'
import { isStdin, isStream, pathOrStream } from '../source.ts'
import { expiresFlag } from '../typed-flags.ts'
import { hiddenLines, ignoredLines, specialLines, unreadableLines } from './contents-text.ts'
import { registerFollow } from './follow.ts'
import { chooseRendezvous } from './send-rendezvous.ts'
import { sendTo } from './send-to.ts'

type Flags = Record<string, unknown>

/** Below the 64 MiB of new buffers that trigger a full garbage collection by default. */
const largeSendBytes = 32 * 1024 * 1024

const importStandalone = () => import('../../peer/sharing/tickets/standalone.ts')

export const registerSend: Register = (parent) => {
  define(parent, {
    name: 'send',
    args: '<path...>',
    summary:
      "print a ticket for files or directories, and serve it until interrupted; '-' is stdin; it needs no running peer",
    flags: [
      ['--to <ticket>', "add the paths to the folder of an upload link's ticket"],
      ['--once', 'stop when the first guest has everything'],
      ['--name <name>', "the name under which it arrives (default: its own; 'files' for several; 'stdin')"],
      ['--expires <time>', 'stop after a duration or on a date, such as 2h'],
      [
        '--password',
        'require a password, or with --to give one; it is read from a prompt, or the first line of stdin if that is free',
      ],
      ['--listen <multiaddr>', 'without a running peer: the address to listen on (default: a free port)', 'repeats'],
      ['--rendezvous <nodes>', 'without a running peer: off, public or HOST:PORT,... (default: the setting)'],
    ],
    examples: [
      'potluck send ~/project --once',
      'potluck send *.jpg',
      'tar c . | potluck send - --name project.tar',
      'potluck send talk.mp4 --expires 2h --password',
      'potluck send party/ --to potluckticket1-…',
    ],
    action(context, paths, flags) {
      if (paths.includes('')) throw new NodeError('REQUEST_INVALID', 'the path to send is empty')

      if (paths.length > 1 && paths.some(isStream))
        throw new NodeError('REQUEST_INVALID', 'stdin or a pipe cannot be sent together with other paths')

      const run = flags.to === undefined ? send : sendTo
      return run(context, paths, flags)
    },
  })

  registerFollow(parent)
}

async function send(context: Context, paths: string[], flags: Flags): Promise<void> {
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

  const isStdinTaken = isStdin(paths[0]!)
  const source = pathOrStream(paths[0]!)
  const also = paths.slice(1).map((path) => resolve(path))
  const options = {
    ...(also.length > 0 && { also }),
    name: flags.name as string | undefined,
    once: flags.once as true | undefined,
    reports: true,
    expiresMs: expiresFlag(output, flags.expires),
    password: await passwordFlag(flags, signal, { isStdinTaken }),
    signal,
    onProgress: progressOf(output),
  }

  const choose = async () => settings.rendezvous ?? (await chooseRendezvous(context, peer))
  const rendezvous = peer ? await choose() : 'off'

  const sending = peer
    ? peer.send(source, { ...options, ...(rendezvous !== 'off' && { rendezvous }) })
    : (await importStandalone()).sendAlone(context.home, source, settings, { ...options, chooseRendezvous: choose })

  let isDelivered = false
  for await (const sent of sending) {
    if (sent.guest) reportGuest(output, sent.guest, sent)
    else if (sent.changed)
      output.warn(`'${oneLine(sent.changed)}' has changed or is unreadable, so guests cannot get it`)
    else await reportSent(output, sent, options)

    loaded()
    isDelivered ||= sent.guest?.state === 'delivered'
  }

  if (options.once && !isDelivered)
    throw new NodeError('LINK_ENDED', 'the ticket has ended before a guest got everything')
  output.say('the ticket has ended')
}

/**
 * Without a running peer, `send` loads modules until it has its ticket, and calls `loaded` then. But hashing large
 * files needs the heap flags that `loaded` sets.
 */
function progressOf(output: Output): OnProgress {
  return (progress) => {
    if (progress.unit === 'bytes' && progress.done > largeSendBytes) loaded()
    output.progress(progress)
  }
}

function reportGuest(output: Output, guest: NonNullable<Sent['guest']>, { size }: Sent): void {
  const { state, withheld = 0, refused = 0 } = guest
  const who = `guest ${guest.number}`
  const done = Math.min(guest.doneBytes, size)
  if (state === 'receiving') {
    output.progress({ phase: 'copying', done, total: size, unit: 'bytes', note: `to ${who}` })
    return
  }

  const lacks = []
  if (withheld > 0) lacks.push(`${withheld} changed or unreadable here`)
  if (refused > 0) lacks.push(`${refused} refused by its disk`)

  const part = `${formatSize(done)} of ${formatSize(size)}`
  const sentences = {
    connected: `${who} has connected`,
    delivered: `${who} has received everything`,
    incomplete: `${who} has received all but ${counted(withheld + refused, 'entry', 'entries')}: ${lacks.join(', ')}`,
    left: `${who} has left before the end, last seen at ${part}; the same command resumes there`,
    unconfirmed: `${who} is downloading with a potluck before 0.7.0, which reports neither progress nor delivery`,
  }
  output.say(sentences[state])
}

async function reportSent(output: Output, sent: Sent, { once }: { once: boolean | undefined }): Promise<void> {
  await output.result(sent, sent.ticket, sent.ticket)

  const { contents } = sent
  if (contents) {
    for (const line of [...hiddenLines(contents), ...ignoredLines(contents.leftOut)]) output.say(line)
    // The user cannot expect these to be missing, so `--quiet` does not hide them.
    for (const line of specialLines(contents.leftOut)) output.warn(line)
  }
  for (const line of unreadableLines(sent.unreadable)) output.warn(line)

  output.say(sent.note)
  output.say(
    `sending a snapshot of ${counted(sent.files, 'file')}, ${formatSize(sent.size)}, until ${once ? 'it is delivered' : 'interrupted'}; the other person runs '${commands.get('TICKET')}'`,
  )
}
