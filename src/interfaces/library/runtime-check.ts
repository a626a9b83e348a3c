// Throws a one-line error if Node.js is too old, and adapts Deno. All static imports of src/index.ts are parsed before
// this runs, so they must not use newer syntax such as `using`; the rest of the library is loaded later.
const running = process.versions.node

if (Number.parseInt(running, 10) < 26) {
  const error = new Error(`potluck needs Node.js 26 or newer, and this is ${running}`)
  error.stack = `Error: ${error.message}`
  throw error
}

// libp2p's locks open a BroadcastChannel, and unref it if they can. Deno's global class lacks that method, so the
// process would never end. The subclass in its worker_threads has it.
if (!('unref' in BroadcastChannel.prototype))
  Object.assign(globalThis, { BroadcastChannel: process.getBuiltinModule('node:worker_threads').BroadcastChannel })

export {}
