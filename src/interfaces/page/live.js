// One store for the state that the peer sends as events. A view selects a part with `useLive`, and renders again when
// that part changes. A hidden page disconnects, because all tabs share a few connections, and later resumes from the
// last event. While the peer is unreachable, the page keeps the last state and shows a warning.
import { useEffect, useRef, useState } from 'preact/hooks'
import { after, nowMs } from './clock.js'
import { ask, pass } from './peer.js'
import { withTraffic } from './traffic-log.js'

const hiddenMs = 30_000
const silentMs = 30_000
const retryMs = 2_000

/**
 * `link` is the state of the connection: `connecting`, `live`, `lost` or `refused`. `status`, `members`, `folders` and
 * `traffic` are the latest events of those topics, undefined until the first arrives. `isOutdated` means that the
 * peer's potluck version has changed since the page was loaded. `usable` is the answer of that operation, and
 * `can` is what `useCan` gives. `trafficLog` has the recent `traffic` events.
 */
let state = { link: 'connecting', trafficLog: [] }
const listeners = new Set()

function change(part) {
  state = { ...state, ...part }
  for (const listener of [...listeners]) listener()
}

/** A part of the state, such as `useLive((live) => live.folders)`. */
export function useLive(pick) {
  const [, setRenderCount] = useState(0)
  // The listener is added only once, so it reads the `pick` of the latest render, and its result, from this ref.
  const latest = useRef()
  latest.current = { pick, picked: pick(state) }

  useEffect(() => {
    const listener = () => {
      const { pick, picked } = latest.current
      if (pick(state) !== picked) setRenderCount((count) => count + 1)
    }
    listeners.add(listener)
    listener()
    return () => listeners.delete(listener)
  }, [])

  return latest.current.picked
}

/**
 * Who is using the page: undefined for this machine's user, `{ name, isReadOnly }` on a paired device. Known before any
 * view is drawn.
 */
export const useDevice = () => useLive((live) => live.device)

/**
 * Returns `can`, which says whether an operation works on this machine for this user, as in `can('pin/restore')`. Known
 * before any view is drawn.
 * @returns {(path: string) => boolean}
 */
export const useCan = () => useLive((live) => live.can)

/**
 * Whether this peer is in the open network, where all that it stores is public. Known before any view is drawn.
 * @returns {boolean}
 */
export const useIsOpenPeer = () => useLive((live) => live.usable?.isOpen)

/**
 * Whether this peer is the hub of a cluster, and no member of it.
 * @returns {boolean}
 */
export const useIsHub = () => useLive((live) => live.usable?.isHub)

/** Whether the peer answers. An effect that depends on it can repeat what failed during an outage. */
export const useIsConnected = () => useLive((live) => live.link === 'live')

/** The current time, with a new render every `everyMs`. Used for texts such as `3 minutes ago`, and for polling. */
export function useNow(everyMs = 30_000) {
  const [now, setNow] = useState(nowMs)
  useEffect(() => after(everyMs, () => setNow(nowMs())), [now])
  return now
}

// The connection. `eventSource` is undefined while the page is disconnected.
let eventSource
let lastSeenEventId = ''
let cancelIdleTimer = () => {}
let cancelHiddenTimer = () => {}

/** Connects, and stays connected. `device` is what `useDevice` gives from then on. */
export async function watch(device) {
  change({ device })
  connect()
  document.addEventListener('visibilitychange', () => {
    cancelHiddenTimer()
    if (document.hidden) cancelHiddenTimer = after(hiddenMs, disconnect)
    else if (!eventSource) connect()
  })

  await learnOperations()
}

/** The facts that decide which operations work, as they were when the peer was last asked. Undefined after a failure. */
let askedStanding
let askCount = 0

/** Asks which operations work, if the network, the membership or the role has changed since the last time. */
async function learnOperations() {
  const { status, members } = state
  const standing = JSON.stringify([status?.network, status?.membership, members?.find(({ self }) => self)?.role])
  if (standing === askedStanding) return

  askedStanding = standing
  askCount++
  const thisAsk = askCount
  // The next event repeats a failed request, and the connection's banner reports the failure.
  const usable = await ask('usable').catch(() => undefined)
  if (thisAsk !== askCount && state.can) return

  if (!usable) {
    askedStanding = undefined
    return
  }

  if (JSON.stringify(usable) === JSON.stringify(state.usable)) return
  change({ usable, can: (path) => usable.operations.includes(path) })
}

function disconnect() {
  cancelIdleTimer()
  eventSource?.close()
  eventSource = undefined
}

function connect() {
  disconnect()
  eventSource = new EventSource(`/api/v1/events?${new URLSearchParams({ pass: pass(), since: lastSeenEventId })}`)

  for (const topic of ['status', 'members', 'folders', 'traffic'])
    eventSource.addEventListener(topic, ({ data, lastEventId }) => {
      lastSeenEventId = lastEventId
      resetIdleTimer()
      applyEvent(topic, JSON.parse(data))
    })
  eventSource.onerror = () => void onConnectionLost()
  resetIdleTimer()
}

function applyEvent(topic, value) {
  // The loaded scripts belong to the release that served them, so another version makes the page outdated.
  const isNewer = topic === 'status' && state.status && state.status.version !== value.version
  change({ link: 'live', [topic]: value, ...(isNewer && { isOutdated: true }) })
  if (topic === 'traffic') change({ trafficLog: withTraffic(state.trafficLog, { ...value, atMs: nowMs() }) })
  void learnOperations()
}

/**
 * Restarts the timer that treats the connection as lost after `silentMs` without events. It is needed because a dead
 * connection can still appear open after the machine has slept.
 */
function resetIdleTimer() {
  cancelIdleTimer()
  cancelIdleTimer = after(silentMs, () => void onConnectionLost())
}

/**
 * Schedules a reconnect, unless the page is hidden. An event stream does not report why it ended, so this also sends an
 * ordinary request. If that shows that the credentials are refused, the reconnect is cancelled.
 */
async function onConnectionLost() {
  disconnect()
  const cancelReconnect = document.hidden ? undefined : after(retryMs, connect)

  const code = await ask(state.device ? 'status' : 'machines').then(
    () => undefined,
    (error) => error.code,
  )
  if (code === 'TOKEN_INVALID') {
    cancelReconnect?.()
    disconnect()
    change({ link: 'refused' })
  } else {
    // If the peer has answered, only the stream broke, and the reconnect needs no warning.
    const hasAnswered = code === undefined
    change({ link: hasAnswered ? state.link : 'lost' })
  }
}
