// Measures the memory that this process retains, so that simulations can report memory costs. It forces a full garbage
// collection, so do not use it in a peer that serves requests.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** The bytes of heap and external memory in use after a garbage collection. */
export function retainedMemoryBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
