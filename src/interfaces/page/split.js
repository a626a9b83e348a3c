// Splits a list into runs that each fit into one request. Pure.

/**
 * Keeps the order. An item that is too heavy by itself gets a run of its own.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} weigh
 * @param {number} most
 */
export function splitByWeight(items, weigh, most) {
  /** @type {T[][]} */
  const runs = []
  // The weight that the current run can still take. It starts negative, so that the first item begins a run.
  let room = -1
  for (const item of items) {
    const weight = weigh(item)
    if (weight > room) {
      runs.push([])
      room = most
    }
    runs.at(-1)?.push(item)
    room -= weight
  }
  return runs
}
