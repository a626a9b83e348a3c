// A command calls `loaded` once it has loaded its modules. That saves the code cache, and sets the V8 flags that make
// buffers count as heap. The flags must not be set earlier, because V8 rejects cached code that was compiled under
// other flags, even the cached code of the built-in modules of Node.js.
import { countBuffersAsHeap } from '../peer/node/heap.ts'

let keepCompiled = () => {}

/** Registers `keep`, which saves the compiled code for later commands. `loaded` calls it once. */
export function whenLoaded(keep: () => void): void {
  keepCompiled = keep
}

export function loaded(): void {
  keepCompiled()
  keepCompiled = () => {}
  countBuffersAsHeap()
}
