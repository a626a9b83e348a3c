// Finds the peer that another process runs on a home directory, and returns a client of its HTTP API. It creates
// nothing and takes no lock.
import { existsSync } from 'node:fs'
import type { Abortable } from '../../base/abort.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { times } from '../../core/times.ts'
import type { Home } from '../home/home.ts'
import { isTaken } from '../home/lock.ts'
import { type RemotePeer, remotePeer } from './remote-peer.ts'

const startingPollMs = 100

/** Undefined if no peer is running. Waits up to `times.apiAnswerMs` for a peer that is still starting. */
export async function runningPeerOf(home: Home, { signal }: Abortable): Promise<RemotePeer | undefined> {
  const untilMs = systemClock.monotonicMs() + times.apiAnswerMs

  for (;;) {
    // Check that the home directory exists first, so that this lookup never creates it.
    const api = existsSync(home.path) ? await home.readApi() : undefined
    const peer = api && remotePeer(api)
    if (await peer?.answers({ signal })) return peer

    if (systemClock.monotonicMs() >= untilMs || !(await isTaken(home))) return undefined
    await sleep(systemClock, startingPollMs, signal)
  }
}
