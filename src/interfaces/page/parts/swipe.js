// Horizontal swipes on an element, whose content follows the finger. Scrolling and zooming stay with the browser.
import { useRef } from 'preact/hooks'

const distanceMin = 56
/** The height of a media player's controls, in pixels. A drag there seeks, and is not a swipe. */
const controlsHeight = 72

/**
 * Returns the event handlers for the element.
 * @param {(direction: 1 | -1) => void} onSwipe 1 is a swipe to the left, towards the next item.
 */
export function useSwipe(onSwipe) {
  const start = useRef(/** @type {{ x: number, y: number } | undefined} */ (undefined))

  /** @param {TouchEvent} event */
  const distanceOf = ({ changedTouches: [touch] }) => {
    if (!start.current || !touch) return 0

    const x = touch.clientX - start.current.x
    const y = touch.clientY - start.current.y
    return Math.abs(x) > 2 * Math.abs(y) ? x : 0
  }

  /** @type {(event: TouchEvent, distance: number) => void} */
  const shift = ({ currentTarget }, distance) =>
    /** @type {HTMLElement} */ (currentTarget).style.setProperty('--shift', `${distance}px`)

  return {
    /** @param {TouchEvent} event */
    ontouchstart({ touches, target }) {
      const [touch] = touches
      const player = /** @type {Element} */ (target).closest('video, audio')?.getBoundingClientRect()
      const isZoomed = (visualViewport?.scale ?? 1) > 1.05
      const isSeeking = player && touch && touch.clientY > player.bottom - controlsHeight

      const isSwipe = touch && touches.length === 1 && !isZoomed && !isSeeking
      start.current = isSwipe ? { x: touch.clientX, y: touch.clientY } : undefined
    },

    /** @param {TouchEvent} event */
    ontouchmove(event) {
      const distance = distanceOf(event)
      // Prevent the default action, or the browser may also treat a swipe to the right as its Back gesture.
      if (distance !== 0 && event.cancelable) event.preventDefault()
      shift(event, distance)
    },

    /** @param {TouchEvent} event */
    ontouchcancel: (event) => shift(event, 0),

    /** @param {TouchEvent} event */
    ontouchend(event) {
      const distance = distanceOf(event)
      shift(event, 0)
      if (Math.abs(distance) >= distanceMin) onSwipe(distance < 0 ? 1 : -1)
    },
  }
}
