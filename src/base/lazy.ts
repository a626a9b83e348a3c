// Defers work, typically loading a module, until its result is first needed.
// The promise is cached even if it rejects, so failed work is not retried.

/** Calls `load` on first use and returns the same promise from then on. */
export function lazy<Value>(load: () => Promise<Value>): () => Promise<Value> {
  let result: Promise<Value> | undefined
  return () => {
    result ??= load()
    return result
  }
}
