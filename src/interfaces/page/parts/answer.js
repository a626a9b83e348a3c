// A hook that provides the result of one operation. It sends the request when the view mounts and when the arguments
// change, and cancels it when the view unmounts.
import { useEffect, useState } from 'preact/hooks'
import { ask } from '../peer.js'

/**
 * `value` and `error` are both undefined until the first answer. `reload` asks again; the last answer stays meanwhile.
 * @template T
 * @param {string} operation
 * @param {object} [args]
 * @returns {{ value?: T, error?: Error, isLoading: boolean, reload: () => void }}
 */
export function useAnswer(operation, args = {}) {
  const [round, setRound] = useState(0)
  const [answer, setAnswer] = useState(/** @type {{ value?: T, error?: Error, key?: string }} */ ({}))
  // Identifies the request. An answer with another key belongs to an earlier one.
  const key = JSON.stringify([operation, args, round])

  useEffect(() => {
    const controller = new AbortController()
    ask(operation, args, { signal: controller.signal }).then(
      (value) => setAnswer({ value, key }),
      (error) => {
        if (!controller.signal.aborted) setAnswer({ error, key })
      },
    )
    return () => controller.abort()
  }, [key])

  return { ...answer, isLoading: answer.key !== key, reload: () => setRound((count) => count + 1) }
}
