// Loads functions of the operating system that Node.js does not offer. Every caller has a fallback, since `node:ffi`
// may be missing.
import type * as Ffi from 'node:ffi'

/** Returns a getter that runs `load` once. The result is undefined if the function is unavailable. */
export function systemFunction<T>(load: (ffi: typeof Ffi) => T | undefined): () => T | undefined {
  let loaded: { call: T | undefined } | undefined
  return () => {
    loaded ??= { call: loadQuietly(load) }
    return loaded.call
  }
}

function loadQuietly<T>(load: (ffi: typeof Ffi) => T): T | undefined {
  // Loading the module warns that it is experimental, which a user cannot act on.
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    // Undefined in other runtimes.
    const ffi = process.getBuiltinModule('node:ffi')
    return ffi && load(ffi)
  } catch {
    // The library lacks the function, or Node's permission model forbids it.
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}
