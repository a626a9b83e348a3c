// The current time and the timers of the page. The time follows the peer's clock: a browser on another machine may be
// years off, and would then create a one-week link that has already expired.

/** How far the browser's clock is ahead of the peer's. The page of a link cannot ask, and needs only durations. */
const aheadMs = location.pathname.includes('/link/') ? 0 : await measureAheadMs()

function measureAheadMs() {
  return fetch('/health').then(
    ({ headers }) => Date.now() - Date.parse(headers.get('date')),
    () => 0,
  )
}

/** Small differences are ignored, because the `Date` header has only whole seconds. */
const isWrong = Math.abs(aheadMs) > 60_000

export const nowMs = () => Date.now() - (isWrong ? aheadMs : 0)

/** Calls `fire` after a time; the returned function cancels. */
export function after(delayMs, fire) {
  const timer = setTimeout(fire, delayMs)
  return () => clearTimeout(timer)
}
