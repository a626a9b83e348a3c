// How V8 treats buffers. By default every 64 MiB of new buffers start a collection of the whole heap, however small that
// is: at hundreds of megabytes a second, a third of all CPU time (measured while fetching). Counted as part of the heap,
// they start one when the heap with them has grown. It is for a whole process, so only programs call this, not the library.
import { setFlagsFromString } from 'node:v8'

/**
 * What a process that runs a peer is started with: V8 reads this only then. By default its young generation grows to 48 MiB, which
 * buffers fill with what is garbage long before. With much less than this, requests under way outlive it, and have to be moved.
 */
export const heapFlags: readonly string[] = ['--max-semi-space-size=4']

/** Call it once, before the work begins. */
export function countBuffersAsHeap(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  // Otherwise up to four times what is in use: a gigabyte for a folder of 100,000 files, at a tenth less processor time.
  setFlagsFromString('--heap-growing-percent=25')
  // With so small a young generation, several threads spend more time on coordination than they save.
  setFlagsFromString('--no-parallel-scavenge')
}
