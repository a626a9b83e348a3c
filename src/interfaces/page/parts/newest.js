// State for the answer to a request that is repeated. Answers can arrive out of order.
import { useRef, useState } from 'preact/hooks'

/**
 * Returns the value, `receiver`, and an ordinary setter. Call `receiver` when sending a request. The function that it
 * returns stores the answer, unless a later request has been answered already.
 * @template T
 * @param {T} initial
 */
export function useNewest(initial) {
  const [value, set] = useState(initial)
  const { current: requests } = useRef({ sent: 0, shown: 0 })
  const receiver = () => {
    const request = ++requests.sent
    return (/** @type {T} */ answer) => {
      if (request < requests.shown) return
      requests.shown = request
      set(answer)
    }
  }
  return /** @type {const} */ ([value, receiver, set])
}
