// Tunes V8's garbage collector for buffers. By default every 64 MiB of new buffers triggers a full collection, however
// small the heap is. When fetching hundreds of megabytes a second, that takes a third of all CPU time. If buffers count
// as part of the heap, a collection starts only when the total has grown. The flags affect the whole process, so only
// programs set them, not the library.
import { setFlagsFromString } from 'node:v8'

/**
 * Command-line flags for a process that runs a peer; V8 reads them only at startup. By default the young generation
 * grows to 48 MiB, and dead buffers pile up long before it is full. With a much smaller size than this one, requests in
 * progress survive a collection and have to be moved to the old generation.
 */
export const heapFlags: readonly string[] = ['--max-semi-space-size=4']

/** Call it once, before the work begins. */
export function countBuffersAsHeap(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  // Let the heap grow by only 25% between collections. By default it grows to four times the live data, which takes 1
  // GB for a folder of 100,000 files and saves only 10% of CPU time.
  setFlagsFromString('--heap-growing-percent=25')
  // Collect the young generation on one thread. At the size in `heapFlags`, several threads would spend more time on
  // coordination than they save.
  setFlagsFromString('--no-parallel-scavenge')
}
