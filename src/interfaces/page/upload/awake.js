// Keeps the screen on during uploads, where the browser allows it: a phone suspends the page when its screen locks.

let isWanted = false
/** @type {Promise<WakeLockSentinel | undefined> | undefined} */
let lock

/** @param {boolean} wanted */
export function keepAwake(wanted) {
  if (wanted === isWanted) return
  isWanted = wanted
  renew()
}

function renew() {
  void lock?.then((held) => held?.release())
  // Browsers may refuse the lock, as on low battery. The upload works without it.
  lock = isWanted && !document.hidden ? navigator.wakeLock?.request('screen').catch(() => undefined) : undefined
}

// The browser releases the lock whenever the page is hidden.
document.addEventListener('visibilitychange', renew)
