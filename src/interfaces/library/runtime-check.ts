// Throws a one-line error if Node.js is too old. All static imports of src/index.ts are parsed before this runs, so
// they must not use newer syntax such as `using`; the rest of the library is loaded later.
const running = process.versions.node

if (Number.parseInt(running, 10) < 24) {
  const error = new Error(`potluck needs Node.js 24 or newer, and this is ${running}`)
  error.stack = `Error: ${error.message}`
  throw error
}

export {}
