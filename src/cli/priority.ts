// Lowers the CPU priority of `potluck start`, so that the user's programs come first. It is part of the command line
// because the library must never change an application's priority.
import { readdirSync } from 'node:fs'
import os from 'node:os'
import type { Clock } from '../base/clock.ts'
import { platform } from '../base/platform.ts'

/**
 * The nice values of the threads. The main thread serves members and mounts, and still gets a seventh of a core that it
 * shares with one busy program. The other threads get a lower priority, because their CPU shares add up. Linux derives
 * the I/O priority from these values.
 */
const niceness = { main: 8, others: 10 }

/** A timer runs every `checkMs`. If it fires more than `lateMs` late, the normal priority applies for `recoveryMs`. */
const starvation = { checkMs: 1_000, lateMs: 500, recoveryMs: 600_000 }

/**
 * Lowers the priority, unless the process was started with a non-default one, as by `nice`. The returned function stops
 * the checks of `lowerUnlessStarved`.
 */
export function lowerPriority(clock: Clock): () => void {
  if (os.getPriority() !== 0) return () => {}
  if (platform.hasStrictPriorities) return lowerUnlessStarved(clock)

  for (const thread of otherThreads()) setPriority(thread, niceness.others)
  setPriority(0, niceness.main)
  return () => {}
}

/**
 * Lowers the priority, but restores it for a while when a late timer shows that busy programs starve this process.
 * Other members would otherwise declare this peer dead.
 */
function lowerUnlessStarved(clock: Clock): () => void {
  const { PRIORITY_NORMAL, PRIORITY_BELOW_NORMAL } = os.constants.priority
  let cancel: () => void

  const check = (dueMs: number): void => {
    const isStarved = clock.monotonicMs() - dueMs > starvation.lateMs
    setPriority(0, isStarved ? PRIORITY_NORMAL : PRIORITY_BELOW_NORMAL)

    const delayMs = isStarved ? starvation.recoveryMs : starvation.checkMs
    const nextMs = clock.monotonicMs() + delayMs
    cancel = clock.timer(delayMs, () => check(nextMs))
  }

  check(clock.monotonicMs())
  return () => cancel()
}

/**
 * The IDs of all threads but the main one, on Linux. There each thread has its own priority, and a new thread inherits
 * the priority of the thread that creates it.
 */
function otherThreads(): number[] {
  try {
    const threads = platform.hasLinuxCalls ? readdirSync('/proc/self/task').map(Number) : []
    // Ignore a list that lacks this process's ID. /proc then belongs to another PID namespace, and its thread IDs would
    // refer to other processes here.
    return threads.includes(process.pid) ? threads.filter((thread) => thread !== process.pid) : []
  } catch {
    return []
  }
}

/** `id` is a process or thread ID; 0 means the calling one. */
function setPriority(id: number, priority: number): void {
  try {
    os.setPriority(id, priority)
  } catch {
    // The thread has ended, or a sandbox forbids the call.
  }
}
