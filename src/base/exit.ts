// Ending the process before its work is done. On the way out Node.js waits for its threads, and one that writes to a database waits for
// this thread: who ended the process in the middle of a transaction would wait for ever.
import { silentMs } from './disk-calls.ts'

/** A thread that has waited this long for a disk may never return. */
const hangMs = 3_000

let writes = 0
let end: (() => void) | undefined

/** Runs a transaction. The process ends before or after it; one that would begin while the process ends never settles. */
export async function asOne<T>(transaction: () => Promise<T>): Promise<T> {
  if (end) return await new Promise(() => {})
  writes++
  try {
    return await transaction()
  } finally {
    writes--
    endIfTold()
  }
}

/** Ends the process, once the transactions that have begun are done; that takes milliseconds. */
export function leave(exitCode = process.exitCode): void {
  end = () => (silentMs() < hangMs ? process.exit(exitCode) : process.kill(process.pid, 'SIGKILL'))
  endIfTold()
}

function endIfTold(): void {
  if (writes === 0) end?.()
}
