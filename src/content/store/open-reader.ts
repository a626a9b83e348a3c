// Keeps lmdb's read transaction open. Normally lmdb ends it with a timer after every turn of the event loop, and begins
// another for the next read. Both steps write to the mapped lock file, so even a peer that only reads would keep its
// disk spinning. The timer exists to make other processes' commits visible, but only one process uses a catalog.

/** Runs `read`, which must be synchronous. A read transaction that it begins stays open until the next commit. */
export function leavingReaderOpen(read: () => unknown): void {
  const realSetTimeout = globalThis.setTimeout
  // Disable `setTimeout` during the read, so that lmdb believes that it has set its timer.
  Object.assign(globalThis, { setTimeout: () => true })
  try {
    read()
  } catch {
    // The next ordinary read reports a damaged catalog.
  } finally {
    globalThis.setTimeout = realSetTimeout
  }
}
