// Lets only a few thumbnails load at a time, since a browser has just six connections to the peer.

/** @typedef {{ start: () => void }} Load */

const loadingMax = 4
/** @type {Set<Load>} */
const waitingLoads = new Set()
/** @type {Set<Load>} */
const runningLoads = new Set()

/**
 * Starts the load once a slot is free. It keeps the slot until it is released.
 * @param {Load} load
 */
export function enqueue(load) {
  waitingLoads.add(load)
  startWaitingLoads()
}

/**
 * Frees the load's slot, or takes the load out of the queue if it has not started.
 * @param {Load} load
 */
export function release(load) {
  waitingLoads.delete(load)
  runningLoads.delete(load)
  // Deferred, so that removing many tiles at once starts no requests for tiles that are about to be removed.
  queueMicrotask(startWaitingLoads)
}

function startWaitingLoads() {
  for (const load of waitingLoads) {
    if (runningLoads.size >= loadingMax) return
    waitingLoads.delete(load)
    runningLoads.add(load)
    load.start()
  }
}
