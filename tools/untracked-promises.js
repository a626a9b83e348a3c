// Preloaded into test files. The test runner of Node.js follows every promise, only to name the test that an unhandled rejection
// belongs to, and that takes a third of the CPU time of a simulated cluster. Without it, such a rejection fails the whole file.
import hooks from 'node:async_hooks'

const { createHook } = hooks
hooks.createHook = (callbacks) => {
  hooks.createHook = createHook
  // The runner reports it without a stack.
  process.on('unhandledRejection', (reason) => console.error(reason))
  return createHook({ ...callbacks, trackPromises: false })
}
