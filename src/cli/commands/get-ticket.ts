// `potluck get TICKET`. A ticket lets another person's potluck, a *guest*, use one link. The command is the guest
// itself, so it needs no peer. Only following (keeping the directory current) is passed to a running one.
import { dirname, resolve } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { GetOptions } from '../../api/content.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { countingLog } from '../../base/failures.ts'
import { silentLog } from '../../base/log.ts'
import { futurePath } from '../../content/files/system/disk.ts'
import { IncompleteError } from '../../content/files/write/missing.ts'
import { nodesIn } from '../../core/rendezvous.ts'
import { formatSize } from '../../core/units.ts'
import { decodeGuestTicket } from '../../network/p2p/door/ticket.ts'
import { exitCodes, NodeError } from '../../peer/home/errors.ts'
import { isSnapshotTicket } from '../../peer/sharing/tickets/follow/followed.ts'
import { Follows } from '../../peer/sharing/tickets/follow/follows.ts'
import { getByTicket } from '../../peer/sharing/tickets/guest/get.ts'
import { streamByTicket } from '../../peer/sharing/tickets/guest/stream.ts'
import { type GuestDeps, guestDepsOf } from '../../peer/sharing/tickets/guest/visit.ts'
import { askLine, passwordFlag } from '../ask.ts'
import { askTicket } from '../ask-ticket.ts'
import type { Context } from '../context.ts'
import { loaded } from '../loaded.ts'
import { escapeControls, oneLine } from '../output.ts'
import { maxSizeOf } from '../pin-text.ts'
import { targetAt, writeToStream } from '../target.ts'
import { reportGot } from './got-text.ts'

/** `given` is the ticket, or '-' for stdin. */
export async function getTicket(context: Context, given: string, flags: Record<string, unknown>): Promise<void> {
  const { output, signal } = context
  const isStdinTaken = given === '-'
  const ticket = isStdinTaken ? await askTicket(signal) : given
  if (nodesIn(decodeGuestTicket(ticket).addresses))
    output.say("this ticket may lead through a rendezvous, whose nodes then see this machine's IP address")

  const path = flags.output as string | undefined
  const target = path === undefined ? 'place' : await targetAt(path)
  if (target !== 'place' && (flags.follow || flags.maxSize !== undefined))
    throw new NodeError('REQUEST_INVALID', '--follow and --max-size need a file or directory as output')

  const options = {
    output: path && resolve(path),
    overwrite: flags.overwrite === true,
    delete: flags.delete === true,
    password: await passwordFlag(flags, signal, { isStdinTaken }),
    ...maxSizeOf(flags),
    signal,
    onProgress: output.progress,
  }

  await context.requireOwner()
  loaded()
  const deps = await guestDepsOf(context.home)
  if (flags.follow) return await follow(context, deps, ticket, options)

  if (target !== 'place') {
    const size = await writeToStream(output, { path: path!, target }, streamByTicket(deps, ticket, options))
    return output.say(`${path}  ${formatSize(size)}`)
  }

  const goesInside = (inside: string) => askWhere(context, inside)
  const got = await getByTicket(deps, ticket, { ...options, goesInside }).finally(() => {
    if (signal.aborted && process.stderr.isTTY) output.say('what has arrived is kept; run the same command to resume')
  })
  await reportGot(output, got, { isFromSender: true })
}

/** Without a terminal, the output is the directory itself, as scripts expect. */
async function askWhere({ output, signal }: Context, inside: string): Promise<boolean> {
  const directory = oneLine(dirname(inside))
  if (!process.stdin.isTTY || !process.stderr.isTTY) {
    output.say(`the sender's files are put beside those that ${directory} has already`)
    return false
  }

  const question = `${directory} has other files. Put the sender's into ${oneLine(inside)}? [Y/n] `
  return !/^n/i.test((await askLine(escapeControls(question), signal)).trim())
}

/**
 * Returns a function that gives the cutoff for emptying a followed directory's trash: a time that is certainly at least
 * `periodMs` ago. The wall clock may be wrong, so only the time for which this command has run counts as passed.
 */
function trashCutoff(clock: Clock): (periodMs: number) => number {
  const startWallMs = clock.nowMs()
  const startMonotonicMs = clock.monotonicMs()

  return (periodMs) => {
    const runningMs = clock.monotonicMs() - startMonotonicMs
    const nothingExpires = Number.NEGATIVE_INFINITY
    if (runningMs <= periodMs) return nothingExpires

    // The two differ if the wall clock has jumped since the start. The earlier cutoff deletes less.
    const byRunningTimeMs = startWallMs + (runningMs - periodMs)
    const byWallClockMs = clock.nowMs() - periodMs
    return Math.min(byRunningTimeMs, byWallClockMs)
  }
}

async function follow(context: Context, deps: GuestDeps, ticket: string, options: GetOptions): Promise<void> {
  const { output, signal } = context
  const { clock } = deps
  const log = countingLog({ ...silentLog, info: (text) => output.say(text), warn: (text) => output.warn(text) }, clock)

  const follows = new Follows({ ...deps, log, expiredBeforeMs: trashCutoff(clock) })

  const isSnapshot = isSnapshotTicket(ticket)
  if (isSnapshot)
    output.warn('this ticket is for a snapshot, so no change will ever arrive; ask for a link into a shared folder')

  await using peer = await context.peerIfRunning()
  const path = options.output ?? (await follows.prepare(ticket, options)).path
  if (peer) {
    const got = await peer.get(ticket, { ...options, output: path, follow: true }).catch((error: unknown) => {
      const isIncomplete = ['NAME_INVALID', 'GET_INCOMPLETE'].includes(codeOf(error) ?? '')
      if (isIncomplete) output.say(`the peer goes on following; '${commands.followLs()}' shows what is missing`)
      throw error
    })
    await reportGot(output, got, { isFromSender: true })

    const promise = isSnapshot ? 'the peer only restores missing files' : 'the peer keeps it current'
    return output.say(`${promise}; '${commands.followRm(path)}' ends that`)
  }

  try {
    const got = await follows.add(ticket, { ...options, output: path })
    await reportGot(output, got, { isFromSender: true })
  } catch (error) {
    // The missing entries have been named, and later changes can still arrive.
    if (isSnapshot || !(error instanceof IncompleteError)) throw error
    process.exitCode = exitCodes.failed
  }
  if (isSnapshot) return

  output.say(
    await context.adaptAdvice(`following until interrupted; a running peer ('${commands.start()}') continues that`),
  )

  const follower = follows.followerOf(await futurePath(path))
  let step = await follower.step(signal)
  while (step.next === 'later') {
    await sleep(clock, step.delayMs, signal)
    step = await follower.step(signal)
  }
}
