// A list of any length that draws the rows that are on the screen. All rows have the same height. The page scrolls as a whole, as it
// does with short lists.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'

/** Rows beyond the edges of the screen, so that fast scrolling finds them drawn. */
const beyond = 12

/** How many rows before the end `onNearEnd` is called. */
const nearRows = 20

const px = (length) => `${length}px`

/** The range of the `count` rows of the element in `list` that are on the screen, or at most `beyond` rows from it. */
export function useVisibleRows(list, { height, count, beyond, onNearEnd }) {
  const [[first, last], set] = useState([0, 0])
  // It ends with the list: another effect ends a frame later, when there may be a scroll and no list.
  useLayoutEffect(() => {
    if (height === 0) return
    const look = () => {
      const { top } = list.current.getBoundingClientRect()
      const from = Math.max(0, Math.floor(-top / height) - beyond)
      const to = Math.max(1, Math.ceil((innerHeight - top) / height)) + beyond
      set((now) => (now[0] === from && now[1] === to ? now : [from, to]))
    }
    look()
    // The list also moves when something above it appears or disappears.
    const observer = new ResizeObserver(look)
    observer.observe(document.body)
    addEventListener('scroll', look, { passive: true })
    addEventListener('resize', look)
    return () => {
      observer.disconnect()
      removeEventListener('scroll', look)
      removeEventListener('resize', look)
    }
  }, [height])
  const isNearEnd = last > 0 && last + nearRows >= count
  useEffect(() => {
    if (isNearEnd) onNearEnd?.()
  }, [isNearEnd, count])
  return [Math.min(first, count), last]
}

/** `row(item)` gives what is in a list item; `label` is for screen readers. */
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
