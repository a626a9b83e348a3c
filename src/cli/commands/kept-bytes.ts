// Measures the memory that this process retains, so that simulations can report memory costs. It forces a full garbage
// collection, so do not use it in a peer that serves requests.
import { collectGarbage } from '../collections.ts'

/** The bytes of heap and external memory in use after a garbage collection. */
export function retainedMemoryBytes(): number {
  collectGarbage()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
