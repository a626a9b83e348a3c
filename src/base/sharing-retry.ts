// On Windows, virus scanners and indexers open new files for a moment, and renaming or deleting those files fails
// meanwhile. Such a call is retried for a short time. On other systems it runs once.
import { type Clock, sleep, systemClock } from './clock.ts'
import { codeOf } from './errors.ts'
import { platform } from './platform.ts'

const waitsMs = [10, 20, 40, 80, 160, 320, 640, 1_280]
/**
 * How long retries are suspended after a call has failed all its attempts. A missing permission has the same error code
 * as a file in use, and retrying for each of 10,000 files would take hours.
 */
const pauseAfterFailureMs = 10_000

export type Retry = <T>(call: () => Promise<T>) => Promise<T>

/** Returns a function that runs a call, and on Windows retries it while its file seems to be in use. */
export function sharingRetry(clock: Clock = systemClock): Retry {
  let pausedUntilMs = Number.NEGATIVE_INFINITY

  const retry: Retry = async (call) => {
    if (clock.monotonicMs() < pausedUntilMs) return await call()

    for (let attempt = 0; ; attempt++) {
      try {
        return await call()
      } catch (error) {
        if (!mayBeSharingViolation(error)) throw error

        const waitMs = waitsMs[attempt]
        if (waitMs === undefined) {
          pausedUntilMs = clock.monotonicMs() + pauseAfterFailureMs
          throw error
        }
        await sleep(clock, waitMs)
      }
    }
  }

  return (call) => (platform.hasSharingViolations ? retry(call) : call())
}

/**
 * Besides EBUSY, this accepts EPERM, which Windows reports when the target of a rename is open, or a deletion is
 * pending.
 */
function mayBeSharingViolation(error: unknown): boolean {
  const cause = (error as Error | undefined)?.cause
  return [codeOf(error), codeOf(cause)].some((code) => code === 'EBUSY' || code === 'EPERM')
}
