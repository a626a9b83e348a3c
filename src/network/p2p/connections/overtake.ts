// libp2p dials a peer's addresses sequentially, and each address that drops packets costs seconds. Once a dial has
// taken longer than the timeout for one address, this dials the addresses in parallel as well.
import type { Connection } from '@libp2p/interface'
import { linkedController } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { networkTimes } from '../limits.ts'

/** The delay between extra dials, so that usually only one of them opens a connection. */
const staggerMs = 250

type Dial = (signal: AbortSignal) => Promise<Connection>

/**
 * Starts `queued`, libp2p's sequential dial, and later each `extra` dial. Resolves with the first connection and aborts
 * the other dials. Rejects if `queued` fails before that.
 */
export async function overtake(
  clock: Clock,
  queued: Dial,
  extra: readonly Dial[],
  signal: AbortSignal,
): Promise<Connection> {
  const first = Promise.withResolvers<Connection>()

  // Only unfinished dials are kept here to be aborted later. Aborting a finished dial would destroy its socket.
  const running = new Set<AbortController>()
  const run = async (dial: Dial): Promise<void> => {
    const { controller, detach } = linkedController(signal)
    running.add(controller)
    try {
      first.resolve(await dial(controller.signal))
    } finally {
      running.delete(controller)
      detach()
    }
  }

  run(queued).catch(first.reject)

  for (const [at, dial] of extra.entries()) {
    const delayMs = networkTimes.dialAddressMs + (at + 1) * staggerMs
    const delayedDial: Dial = (dialSignal) => sleep(clock, delayMs, dialSignal).then(() => dial(dialSignal))
    // The caller receives the error of the queued dial.
    run(delayedDial).catch(handledElsewhere)
  }

  try {
    return await first.promise
  } finally {
    for (const controller of running) controller.abort(new Error('the dial has ended'))
  }
}
