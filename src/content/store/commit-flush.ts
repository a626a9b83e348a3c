// Flushes the drive's cache after a database commit, which LMDB does not do on macOS. There, Node.js implements `fsync`
// with F_FULLFSYNC, which empties that cache.
import fs from 'node:fs/promises'
import { handledElsewhere } from '../../base/failures.ts'
import { whenFree } from '../../base/open-files.ts'

/** The returned function resolves after a flush that began after the call. Calls that wait for the same flush share it. */
export function commitFlusher(path: string): () => Promise<void> {
  let previous: Promise<void> = Promise.resolve()
  let next: Promise<void> | undefined
  return () => {
    next ??= previous.then(async () => {
      next = undefined
      await using file = await whenFree(() => fs.open(path, 'r+'))
      await file.sync()
    })
    previous = next.catch(handledElsewhere)
    return next
  }
}
