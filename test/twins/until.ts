// Waits for a condition instead of a fixed time, in tests with real sockets. The generous deadline only turns a hang
// into a failure that names the condition.
import { sleep, systemClock } from '../../src/base/clock.ts'

const pollMs = 5
const restMostMs = 1_500
export const deadlineMs = 100_000

/** Resolves once `holds` is true, which is looked at every so often. */
export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  { everyMs = pollMs }: { everyMs?: number } = {},
): Promise<void> {
  const startMs = systemClock.monotonicMs()
  for (let askedMs = startMs; !(await holds()); askedMs = systemClock.monotonicMs()) {
    const nowMs = systemClock.monotonicMs()
    if (nowMs - startMs > deadlineMs) throw new Error(`waited too long until ${what}`)
    // A costly check, such as one that starts a process, would otherwise take a whole core from the peers that it waits for. It gets
    // a quarter of the time at first, and less the longer the wait lasts.
    const restMs = (nowMs - askedMs) * Math.min(3 + (nowMs - startMs) / 250, 15)
    await sleep(systemClock, Math.max(everyMs, Math.min(restMs, restMostMs)))
  }
}

/** Resolves once a figure has stopped changing, with that figure. */
export async function settled(what: string, figure: () => number): Promise<number> {
  let last = figure()
  let same = 0
  await until(`${what} stands still`, () => {
    const now = figure()
    same = now === last ? same + 1 : 0
    last = now
    return same >= 40
  })
  return last
}
