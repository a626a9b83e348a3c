// What the peer tells while the page is open: one store for all views. A view takes what it shows with `useLive`, and is drawn anew when
// that changes. The connection ends while nobody looks at the page, since a browser has few of them for all its tabs, and goes on
// where it was; while the peer is away the page keeps what it knew, and says so.
import { useEffect, useRef, useState } from 'preact/hooks'
import { after, nowMs } from './clock.js'
import { ask, pass } from './peer.js'

const hiddenMs = 30_000
const silentMs = 30_000
const retryMs = 2_000

/**
 * `link` is how the peer is reached: `connecting`, `live`, `lost` or `refused`. `status`, `members`, `folders` and `traffic` are the
 * last events of those topics, undefined until the first has come. `isOutdated`: the peer runs another release than the page.
 */
let state = { link: 'connecting' }
const listeners = new Set()

function change(part) {
  state = { ...state, ...part }
  for (const listener of [...listeners]) listener()
}

/** A part of the state, such as `useLive((live) => live.folders)`. */
export function useLive(pick) {
  const [, draw] = useState(0)
  const latest = useRef()
  latest.current = { pick, picked: pick(state) }
  useEffect(() => {
    const listener = () => {
      const { pick, picked } = latest.current
      if (pick(state) !== picked) draw((count) => count + 1)
    }
    listeners.add(listener)
    listener()
    return () => listeners.delete(listener)
  }, [])
  return latest.current.picked
}

/** Who is using the page: undefined for the owner, `{ name, isReadOnly }` on a paired device. Known before any view is drawn. */
export const useDevice = () => useLive((live) => live.device)

/** Whether the peer answers. An effect that depends on it can repeat what failed during an outage. */
export const useIsConnected = () => useLive((live) => live.link === 'live')

/** The present moment, drawn anew each half minute: for texts such as `3 minutes ago`. Or more often, to look again at what no event tells. */
export function useNow(everyMs = 30_000) {
  const [now, set] = useState(nowMs)
  useEffect(() => after(everyMs, () => set(nowMs())), [now])
  return now
}

let source
let since = ''
let cancelSilence = () => {}
let cancelHidden = () => {}

/** Connects, and stays connected. `device` is what `useDevice` gives from then on. */
export function watch(device) {
  change({ device })
  connect()
  document.addEventListener('visibilitychange', () => {
    cancelHidden()
    if (document.hidden) cancelHidden = after(hiddenMs, disconnect)
    else if (!source) connect()
  })
}

function disconnect() {
  cancelSilence()
  source?.close()
  source = undefined
}

function connect() {
  disconnect()
  source = new EventSource(`/api/v1/events?${new URLSearchParams({ pass: pass(), since })}`)
  for (const topic of ['status', 'members', 'folders', 'traffic'])
    source.addEventListener(topic, ({ data, lastEventId }) => {
      since = lastEventId
      hear()
      take(topic, JSON.parse(data))
    })
  source.onerror = () => void lose()
  hear()
}

function take(topic, value) {
  // What was loaded belongs to the release that ran then.
  const isNewer = topic === 'status' && state.status && state.status.version !== value.version
  change({ link: 'live', [topic]: value, ...(isNewer && { isOutdated: true }) })
}

/** A machine that slept finds a connection that looks well and is dead. */
function hear() {
  cancelSilence()
  cancelSilence = after(silentMs, () => void lose())
}

/** An event stream does not say why it ended: a plain question does. */
async function lose() {
  disconnect()
  const again = document.hidden ? undefined : after(retryMs, connect)
  const code = await ask(state.device ? 'status' : 'machines').then(
    () => undefined,
    (error) => error.code,
  )
  if (code !== 'TOKEN_INVALID') return change({ link: code === undefined ? state.link : 'lost' })
  again?.()
  disconnect()
  change({ link: 'refused' })
}
