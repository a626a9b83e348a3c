// A virtualized list, which renders only the rows near the viewport. All rows have the same height. It scrolls with the
// page, like an ordinary list.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** Extra rows rendered above and below the viewport, so that fast scrolling shows no gaps. */
const beyond = 12

/** How many rows before the end `onNearEnd` is called. */
const nearRows = 20

const px = (length) => `${length}px`

/**
 * Returns the range of rows to render: those on the screen, and `beyond` more on each side. `list` refers to an element
 * with `count` rows.
 */
export function useVisibleRows(list, { height, count, beyond, onNearEnd }) {
  const [[first, last], setRange] = useState([0, 0])

  // Use a layout effect so that the listeners are removed together with the list. `useEffect` cleans up a frame later,
  // and a scroll event in between would measure an element that is gone.
  useLayoutEffect(() => {
    if (height === 0) return

    const measure = () => {
      const { top } = list.current.getBoundingClientRect()
      const from = Math.max(0, Math.floor(-top / height) - beyond)
      const to = Math.max(1, Math.ceil((innerHeight - top) / height)) + beyond
      // Keep the same array if nothing has changed, so that the list is not rendered again.
      setRange((range) => (range[0] === from && range[1] === to ? range : [from, to]))
    }
    measure()

    // The list also moves when something above it appears or disappears.
    const observer = new ResizeObserver(measure)
    observer.observe(document.body)
    addEventListener('scroll', measure, { passive: true })
    addEventListener('resize', measure)

    return () => {
      observer.disconnect()
      removeEventListener('scroll', measure)
      removeEventListener('resize', measure)
    }
  }, [height])

  const isNearEnd = last > 0 && last + nearRows >= count
  useEffect(() => {
    if (isNearEnd) onNearEnd?.()
  }, [isNearEnd, count])

  return [Math.min(first, count), last]
}

/** `row(item)` renders the content of a list item; `label` is for screen readers. */
export function LongList({ items, row, keyOf, height, label, onNearEnd }) {
  const list = useRef()
  const [first, last] = useVisibleRows(list, { height, count: items.length, beyond, onNearEnd })
  return html`
    <ul
      ref=${list}
      class="rows long"
      aria-label=${label}
      style=${{ height: px(items.length * height), paddingTop: px(first * height) }}
    >
      ${items.slice(first, last).map(
        (item, at) => html`
          <li key=${keyOf(item)} style=${{ height: px(height) }} aria-setsize=${items.length} aria-posinset=${first + at + 1}>
            ${row(item)}
          </li>`,
      )}
    </ul>
  `
}
