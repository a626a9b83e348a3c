// `potluck stop`: asks the running peer to shut down and waits until it has unlocked its home directory. It goes
// through the API because Windows has no signal that a process can handle.
import { sleep, systemClock } from '../../base/clock.ts'
import { BaseError, codeOf } from '../../base/errors.ts'
import { times } from '../../core/times.ts'
import { formatTime } from '../../core/units.ts'
import { requireMayStop } from '../../peer/health/stop-check.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { runningPeerProcess } from '../../peer/home/lock.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'

const pollMs = 50

export const registerStop: Register = (parent) =>
  define(parent, {
    name: 'stop',
    summary:
      'stop the running peer cleanly and wait until it has released its home directory; exits with code 6 if none is running',
    flags: [['--check', 'stop nothing; exit with code 4 and the reasons if stopping would make something unavailable']],
    examples: ['potluck stop', 'potluck stop --check && potluck stop', 'potluck --home /srv/potluck stop'],
    async action(context, _, { check }) {
      if (check) return await checkOnly(context)

      const pid = await stopPeer(context)
      await context.output.result({ pid }, `stopped the peer in ${context.home.path} (process ${pid})`)
    },
  })

async function checkOnly(context: Context): Promise<void> {
  await using peer = await context.runningPeer()
  const checked = await peer.stopCheck({ signal: context.signal })
  requireMayStop(checked)

  await context.output.result(checked, 'this member can stop without making anything unavailable')
}

/**
 * Stops the running peer, waits until it has stopped, and returns its process ID. Throws NO_PEER, HOME_BUSY, TIMED_OUT.
 */
export async function stopPeer(context: Context): Promise<number> {
  const pid = await requestStop(context)

  const untilMs = systemClock.monotonicMs() + times.apiAnswerMs
  while ((await runningPeerProcess(context.home))?.pid === pid) {
    if (systemClock.monotonicMs() > untilMs)
      throw new BaseError('TIMED_OUT', `process ${pid} has not stopped after ${formatTime(times.apiAnswerMs)}`)
    await sleep(systemClock, pollMs, context.signal)
  }

  return pid
}

async function requestStop(context: Context): Promise<number> {
  try {
    const peer = await context.runningPeer({ ofAnyRelease: true })
    return (await peer.stop({ signal: context.signal })).pid
  } catch (error) {
    const running = await runningPeerProcess(context.home)
    if (running && codeOf(error) === 'NO_PEER') {
      const why = `process ${running.pid} is using ${context.home.path} but has no API that this command can reach; stop that program`
      throw new NodeError('HOME_BUSY', why)
    }

    if (!running?.isLocal || codeOf(error) !== 'PEER_OUTDATED') throw error
    // The peer is too old to have `stop`. Such versions did not run on Windows, so a signal stops it cleanly.
    process.kill(running.pid, 'SIGTERM')
    return running.pid
  }
}
