// Flushes the drive's cache after a database commit, which LMDB does not do on macOS. There, Node.js implements `fsync`
// with F_FULLFSYNC, which empties that cache.
import fs from 'node:fs/promises'
import { handledElsewhere } from '../../base/failures.ts'
import { whenFree } from '../../base/open-files.ts'

/**
 * The returned function resolves after a flush that began after the call. One flush runs at a time, and all calls that
 * arrive meanwhile share the one that is queued behind it.
 */
export function commitFlusher(path: string): () => Promise<void> {
  let lastFlush: Promise<void> = Promise.resolve()
  let queuedFlush: Promise<void> | undefined
  return () => {
    queuedFlush ??= lastFlush.then(async () => {
      // This flush begins now, so later calls need another one.
      queuedFlush = undefined
      await using file = await whenFree(() => fs.open(path, 'r+'))
      await file.sync()
    })
    lastFlush = queuedFlush.catch(handledElsewhere)
    return queuedFlush
  }
}
