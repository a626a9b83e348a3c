// lmdb ends its read transaction with a timer after every turn of the event loop, and begins another for the next read. Both write to
// the mapped lock file, so a peer that only reads keeps its disk spinning. The timer serves to see other processes' commits, and a
// catalog has only one process.

/** If `read` begins a read transaction, that stays open until the next commit. `read` must be synchronous. */
export function leavingReaderOpen(read: () => unknown): void {
  const real = globalThis.setTimeout
  Object.assign(globalThis, { setTimeout: () => true })
  try {
    read()
  } catch {
    // The next ordinary read reports a damaged catalog.
  } finally {
    globalThis.setTimeout = real
  }
}
