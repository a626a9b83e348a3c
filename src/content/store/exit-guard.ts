// Lets a process exit while lmdb's writer thread waits for a transaction's JavaScript callback. After `process.exit()`
// or an uncaught exception the callback never runs, and Node.js would wait for the thread forever. The wait cannot be
// cancelled, so where `execve` and /bin/sh exist, the process replaces itself with a shell that exits with the same
// code. For the catalog that is a crash, which loses nothing that was acknowledged.
import { existsSync } from 'node:fs'
import { sleep, stayAwake, systemClock } from '../../base/clock.ts'
import { isWorkerThread } from '../../base/platform.ts'
import type { Transactions } from './commit-queue.ts'

const shell = '/bin/sh'
let pendingTransactions = 0
let errorsToPrint: unknown[] = []

function onUncaught(error: unknown): void {
  // Without a handler, this error ends the process.
  if (process.listenerCount('uncaughtException') === 0) errorsToPrint = [error]
}

function onExit(code: number): void {
  if (!process.execve || !existsSync(shell)) return

  // Run the remaining exit listeners here, because `execve` does not return.
  const listeners = process.listeners('exit')
  const remaining = listeners.slice(listeners.indexOf(onExit) + 1)
  try {
    for (const listener of remaining) listener.call(process, code)
  } catch (error) {
    errorsToPrint.push(error)
  }

  // Node.js would print an uncaught error only after the exit listeners.
  for (const error of errorsToPrint) process.stderr.write(`${process.getBuiltinModule('node:util').inspect(error)}\n`)

  const status = Number(process.exitCode ?? code) & 255
  process.execve(shell, [shell, '-c', `exit ${status}`], {})
}

type Database = Transactions & { transactionSync<T>(work: () => T): T }

/**
 * A worker thread can end at any moment, and lmdb's writer thread would then use its freed memory and crash the
 * process. So a worker thread commits by itself, once other work has had a turn to join the transaction.
 */
function commitInThisThread(database: Database): void {
  database.transaction = async (work) => {
    // The timer of `sleep` alone would not keep the thread alive.
    const allowExit = stayAwake()
    await sleep(systemClock, 0).finally(allowExit)
    return database.transactionSync(work)
  }
  database.batch = database.transaction
}

/** Wraps `database.transaction`, so that the exit listeners are installed only while a transaction is pending. */
export function guardExit(database: Database): void {
  if (isWorkerThread()) {
    commitInThisThread(database)
    return
  }

  const transaction = database.transaction.bind(database)
  database.transaction = async (work) => {
    if (pendingTransactions === 0) process.on('exit', onExit).on('uncaughtExceptionMonitor', onUncaught)
    pendingTransactions++

    try {
      return await transaction(work)
    } finally {
      pendingTransactions--
      if (pendingTransactions === 0) process.off('exit', onExit).off('uncaughtExceptionMonitor', onUncaught)
    }
  }
}
