// Exits the process early, once the database transactions that run in `withExitDeferred` have ended. On exit Node.js
// waits for its threads, and a thread that writes to a database waits for the main thread, so exiting in a transaction
// would deadlock.
import { silentMs } from './disk-calls.ts'

/**
 * If a disk has not answered for this long, the process ends itself with SIGKILL. The pending call may never return,
 * and `process.exit` would wait for it.
 */
const hangMs = 3_000

let runningTransactions = 0
let requestedExit: (() => void) | undefined

/**
 * Runs a transaction, and postpones `exitProcess` until it is done. If an exit has been requested already, the
 * transaction is not started and the promise never settles.
 */
export async function withExitDeferred<T>(transaction: () => Promise<T>): Promise<T> {
  if (requestedExit) return await new Promise(() => {})
  runningTransactions++
  try {
    return await transaction()
  } finally {
    runningTransactions--
    exitIfRequested()
  }
}

/** Ends the process, once the transactions that have begun are done; that takes milliseconds. */
export function exitProcess(exitCode = process.exitCode): void {
  requestedExit = () => (silentMs() < hangMs ? process.exit(exitCode) : process.kill(process.pid, 'SIGKILL'))
  exitIfRequested()
}

function exitIfRequested(): void {
  if (runningTransactions === 0) requestedExit?.()
}
