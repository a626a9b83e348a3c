// Returns freed memory to the system after a burst of work. glibc otherwise keeps it for the life of the process. It is
// part of the command line because the library must not tune an application's allocator.
import type { Clock } from '../base/clock.ts'
import { platform } from '../base/platform.ts'
import { systemFunction } from '../content/files/system/ffi.ts'

/**
 * Memory is returned only after this long without a full garbage collection. A busy peer collects more often, and would
 * only request the same memory again.
 */
const quietMs = 5_000

const mallocTrim = systemFunction((ffi): ((keptBytes: bigint) => number) | undefined => {
  const signature = { arguments: ['uint64'], return: 'int32' } as const
  return platform.hasLinuxCalls ? ffi.dlopen(null, { malloc_trim: signature }).functions.malloc_trim : undefined
})

/**
 * Calls `trim` whenever `quietMs` have passed since the last full garbage collection. After that, no timer runs until
 * the next collection. Returns a function that stops watching.
 */
export function returnFreeMemory(clock: Clock, trim: () => unknown = () => mallocTrim()?.(0n)): () => void {
  let cancel: (() => void) | undefined
  // Detect full collections by registering an unreachable object, which only a full collection finalizes.
  const collections = new FinalizationRegistry<undefined>(() => {
    cancel?.()
    cancel = clock.timer(quietMs, trim)
    awaitCollection()
  })
  // The registry serves as its own token for unregistering.
  const awaitCollection = (): void => collections.register({}, undefined, collections)

  awaitCollection()
  return () => {
    collections.unregister(collections)
    cancel?.()
  }
}
