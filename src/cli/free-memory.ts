// Returns freed memory to the system after a burst of work. glibc otherwise keeps it for the life of the process. It is
// part of the command line because the library must not tune an application's allocator.
import type { Clock } from '../base/clock.ts'
import { platform } from '../base/platform.ts'
import { systemFunction } from '../content/files/system/ffi.ts'

/** A busy peer collects garbage more often than this, and would only request the same memory again. */
const quietMs = 5_000

const mallocTrim = systemFunction((ffi): ((keptBytes: bigint) => number) | undefined => {
  const signature = { arguments: ['uint64'], return: 'int32' } as const
  return platform.hasLinuxCalls ? ffi.dlopen(null, { malloc_trim: signature }).functions.malloc_trim : undefined
})

/** Calls `trim` once after each series of full garbage collections, with no timer in between. Returns a function that stops it. */
export function returnFreeMemory(clock: Clock, trim: () => unknown = () => mallocTrim()?.(0n)): () => void {
  let cancel: (() => void) | undefined
  // Only a full collection finalizes a registered object.
  const collections = new FinalizationRegistry<undefined>(() => {
    cancel?.()
    cancel = clock.timer(quietMs, trim)
    awaitCollection()
  })
  const awaitCollection = (): void => collections.register({}, undefined, collections)
  awaitCollection()
  return () => {
    collections.unregister(collections)
    cancel?.()
  }
}
