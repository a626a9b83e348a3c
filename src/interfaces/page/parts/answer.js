// A hook that provides the result of one operation. It sends the request when the view mounts and when the arguments
// change, and cancels it when the view unmounts. With `isLive` it also keeps the result current.
import { useEffect, useRef, useState } from 'preact/hooks'
import { after, nowMs } from '../clock.js'
import { ask, onChanged } from '../peer.js'
import { Refresher } from '../refresher.js'

/**
 * `value` and `error` are both undefined until the first answer. `reload` asks again; the last answer stays meanwhile.
 *
 * A live answer is repeated while the page is visible, and at once after the page has changed something. `isLoading` is
 * then only true for new arguments, the last value stays beside an error, and an equal value is the same object.
 * @template T
 * @param {string | undefined} operation Without one, nothing is asked and `isLoading` stays true.
 * @param {object} [args]
 * @param {{ isLive?: boolean }} [options]
 * @returns {{ value?: T, error?: Error, isLoading: boolean, reload: () => void }}
 */
export function useAnswer(operation, args = {}, { isLive = false } = {}) {
  const [round, setRound] = useState(0)
  const [answer, setAnswer] = useState(/** @type {{ value?: T, error?: Error, key?: string }} */ ({}))
  const refresher = useRef(/** @type {Refresher | undefined} */ (undefined))
  // Identifies the request. An answer with another key belongs to an earlier one.
  const key = JSON.stringify([operation, args, round, isLive])

  useEffect(() => {
    if (!operation) return

    const controller = new AbortController()
    const { signal } = controller
    /** @type {{ value?: T, error?: Error }} */
    let last = {}

    const load = async () => {
      try {
        const value = await ask(operation, args, { signal, isLookup: true })
        const isSame = 'value' in last && JSON.stringify(value) === JSON.stringify(last.value)
        if (isSame && !last.error) return
        last = { value: isSame ? last.value : value }
      } catch (error) {
        last = { ...last, error: /** @type {Error} */ (error) }
      }
      if (!signal.aborted) setAnswer({ ...last, key })
    }

    if (isLive) refresher.current = keepCurrent(load, signal)
    else void load()
    return () => controller.abort()
  }, [key])

  const reload = () => (isLive ? refresher.current?.refresh() : setRound((count) => count + 1))
  return { ...answer, isLoading: answer.key !== key, reload }
}

/**
 * Runs `load` now and repeatedly, until `signal` aborts. For what one operation cannot provide.
 * @param {() => Promise<void>} load Must not reject.
 * @param {AbortSignal} signal
 */
export function keepCurrent(load, signal) {
  // A tab that was opened in the background loads once, so that it is complete when it is shown.
  let hasStarted = false
  const refresher = new Refresher({ load, nowMs, after, isHidden: () => hasStarted && document.hidden })

  document.addEventListener('visibilitychange', refresher.refresh, { signal })
  onChanged(refresher.refresh, signal)
  signal.addEventListener('abort', () => refresher.close())

  refresher.refresh()
  hasStarted = true
  return refresher
}
