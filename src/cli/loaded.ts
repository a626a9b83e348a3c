// The moment at which a command has loaded what it needs, and its work begins. How V8 treats buffers is set then and not before: it takes
// no code from a cache that was made under other settings, not even that of the modules of Node.js.
import { countBuffersAsHeap } from '../peer/node/heap.ts'

let keepCompiled = () => {}

/** `keep` has what was compiled for this command kept for later ones. */
export function whenLoaded(keep: () => void): void {
  keepCompiled = keep
}

export function loaded(): void {
  keepCompiled()
  keepCompiled = () => {}
  countBuffersAsHeap()
}
