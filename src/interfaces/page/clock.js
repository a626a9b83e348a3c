// The clock of the page, in one place. What it shows of time is taken from here, and what waits waits here. It goes by the clock of the
// peer: a browser on another machine may be years off, and a link for a week would have ended before it began.

/** How far the browser is ahead of the peer. */
const aheadMs = await fetch('/health').then(
  ({ headers }) => Date.now() - Date.parse(headers.get('date')),
  () => 0,
)

/** The peer tells whole seconds. */
const isWrong = Math.abs(aheadMs) > 60_000

export const nowMs = () => Date.now() - (isWrong ? aheadMs : 0)

/** Calls `fire` after a time; the returned function cancels. */
export function after(delayMs, fire) {
  const timer = setTimeout(fire, delayMs)
  return () => clearTimeout(timer)
}
