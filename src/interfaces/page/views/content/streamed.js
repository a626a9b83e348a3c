// A hook for a list that is shown while it arrives, because each item may have to come from another machine.
import { useEffect, useState } from 'preact/hooks'
import { after } from '../../clock.js'
import { follow } from '../../peer.js'

const drawEveryMs = 200

/**
 * Ends the operation after `most` items, and then sets `isCut`.
 * @template T
 * @param {string} operation
 * @param {object} args
 * @param {{ most: number }} options
 * @returns {{ items: T[], isOver: boolean, isCut?: boolean, error?: Error | undefined }}
 */
export function useStreamed(operation, args, { most }) {
  const [state, setState] = useState({ items: /** @type {T[]} */ ([]), isOver: false })

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller
    const items = /** @type {T[]} */ ([])
    /** @type {(() => void) | undefined} */
    let cancelDraw

    const draw = (outcome = { isOver: false }) => {
      cancelDraw?.()
      cancelDraw = undefined
      if (!signal.aborted) setState({ items: items.slice(0, most), ...outcome })
    }
    const end = (/** @type {{ isCut?: boolean, error?: Error }} */ outcome) => {
      draw({ ...outcome, isOver: true })
      controller.abort()
    }
    const onResult = (/** @type {T} */ item) => {
      if (items.push(item) > most) end({ isCut: true })
      else cancelDraw ??= after(drawEveryMs, () => draw())
    }

    follow(operation, args, { signal, onResult }).then(
      () => end({}),
      (error) => end({ error }),
    )
    return () => controller.abort()
  }, [operation, JSON.stringify(args)])

  return state
}
