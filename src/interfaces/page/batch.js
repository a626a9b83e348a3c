// Runs a batch operation on any number of paths, split into requests that stay within the API's limits.
import { ask } from './peer.js'
import { splitByWeight } from './split.js'

/** @typedef {{ file: string, code?: string, message: string }} FileFailure */
/** @typedef {{ done: string[], failed: FileFailure[], atMs?: number, renamed?: { file: string, storedAs: string }[] }} BatchResult */

/**
 * `requestBytes` keeps a request below the API's limit of 1 MiB, counting three bytes per character. Each path counts
 * as at least `pathBytesMin`, which also keeps a request below the limit of 5,000 paths.
 */
const requestBytes = 900_000
const pathBytesMin = 200

/**
 * If a request fails as a whole, its paths and all later ones are reported with that error.
 * @param {string} operation
 * @param {object} args
 * @param {string[]} paths
 */
export async function runBatch(operation, args, paths) {
  /** @type {BatchResult} */
  let total = { done: [], failed: [] }
  /** @type {Error | undefined} */
  let error
  const weigh = (/** @type {string} */ path) => Math.max(pathBytesMin, 3 * path.length + 3)

  for (const files of splitByWeight(paths, weigh, requestBytes)) {
    /** @type {BatchResult | undefined} */
    let result
    try {
      if (!error) result = await ask(operation, { ...args, files })
    } catch (thrown) {
      error = /** @type {Error} */ (thrown)
    }

    result ??= { done: [], failed: files.map((file) => ({ file, message: error?.message ?? '' })) }
    // Join the lists, and keep the `atMs` of the first request.
    const renamed = [...(total.renamed ?? []), ...(result.renamed ?? [])]
    total = {
      ...result,
      ...total,
      renamed,
      done: [...total.done, ...result.done],
      failed: [...total.failed, ...result.failed],
    }
  }

  return total
}
