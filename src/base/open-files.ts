// Keeps within the process's limit on open files and sockets: usually a million, but 256 on some systems and
// containers. Code that keeps files open takes a fixed share (`openAtMost`). Code that opens them briefly waits for a
// free descriptor (`whenFree`); to avoid deadlock, it must not hold a descriptor that other tasks need while it waits.
import { readFileSync } from 'node:fs'
import { sleep, systemClock } from './clock.ts'
import { codeOf } from './errors.ts'

const allowed = readAllowed()

/** How many files the caller may keep open: the fraction `part` of the limit (at least 1), capped at `wanted`. */
export function openAtMost(wanted: number, part: number): number {
  return Math.min(wanted, Math.max(1, Math.floor(allowed * part)))
}

// Only Linux reports the limit without a shell. Elsewhere assume that there is none, and rely on `whenFree`.
function readAllowed(): number {
  try {
    const [, soft] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return Number(soft ?? Number.POSITIVE_INFINITY)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

const retryMs = 20
const waitMostMs = 30_000

/** Calls `open`, and retries for up to 30 s while too many files are open. Rethrows the errors of `open`. */
export async function whenFree<T>(open: () => Promise<T>): Promise<T> {
  const untilMs = systemClock.monotonicMs() + waitMostMs
  for (;;) {
    try {
      return await open()
    } catch (error) {
      if (!isTooManyOpenFiles(error) || systemClock.monotonicMs() > untilMs) throw error
      await sleep(systemClock, retryMs)
    }
  }
}

/** True if the process or the machine is out of descriptors. Such an error says nothing about the file itself. */
export function isTooManyOpenFiles(error: unknown): boolean {
  const cause = (error as Error | undefined)?.cause
  return [codeOf(error), codeOf(cause)].some((code) => code === 'EMFILE' || code === 'ENFILE')
}
