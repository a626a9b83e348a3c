// Runs and observes V8's full garbage collections. Node.js has no function for either, so this file uses a V8 flag for
// the one and a finalizer for the other.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Runs a full collection, which blocks the thread for a time that grows with the heap. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
}

/** Calls `listener` soon after each full collection. Returns a function that stops watching. */
export function onFullCollection(listener: () => void): () => void {
  // Detect full collections by registering an unreachable object, which only a full collection finalizes.
  const collections = new FinalizationRegistry<undefined>(() => {
    awaitCollection()
    listener()
  })
  // The registry serves as its own token for unregistering.
  const awaitCollection = (): void => collections.register({}, undefined, collections)

  awaitCollection()
  return () => void collections.unregister(collections)
}
