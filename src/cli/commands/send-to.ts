// `potluck send --to`: adds files to another person's folder, with the ticket of an upload link. It works with or
// without a running peer.
import { resolve } from 'node:path'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { passwordFlag } from '../ask.ts'
import type { Context } from '../context.ts'
import { oneLine } from '../output.ts'
import { ignoredLines } from './contents-text.ts'

const refusedListedMax = 5

export async function sendTo(context: Context, paths: string[], flags: Record<string, unknown>): Promise<void> {
  const { output, signal } = context
  const unused = ['expires', 'listen', 'rendezvous', 'once', 'name'].find((key) => flags[key] !== undefined)
  if (unused) throw new NodeError('REQUEST_INVALID', `--${unused} cannot be used with --to`)

  if (paths.length > 1 || paths[0] === '-') throw new NodeError('REQUEST_INVALID', '--to takes one path')

  const path = resolve(paths[0]!)
  const isStdinTaken = flags.to === '-'
  const ticket = isStdinTaken ? await (await import('../ask-ticket.ts')).askTicket(signal) : String(flags.to)
  const options = { password: await passwordFlag(flags, signal, { isStdinTaken }), signal, onProgress: output.progress }
  await using peer = await context.peerIfRunning()
  if (!peer) await context.requireOwner()
  const uploaded = peer
    ? await peer.sendTo(path, ticket, options)
    : await (await import('../../peer/tickets/standalone.ts')).uploadAlone(context.home, path, ticket, options)

  const { files, size, refused } = uploaded
  await output.result(uploaded, `${counted(files, 'file')}, ${formatSize(size)}, sent into the link's directory`)
  if (files > 1) output.say('they arrive side by side, without their directories')
  if (uploaded.leftOut) for (const line of ignoredLines(uploaded.leftOut)) output.say(line)

  const listed = refused.slice(0, refusedListedMax).map((name) => `\n  ${oneLine(name)}`)
  if (listed.length > 0)
    output.warn(`${refused.length} not sent, since a link takes no hidden or special files:${listed.join('')}`)
}
