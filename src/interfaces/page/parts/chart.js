// An area chart of a value over time. The library is loaded when the first chart is shown. Screen readers get the
// latest value as a label.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

const height = 150

const days = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short' })
const dayOf = (seconds) => days.format(seconds * 1000)

/** `points` are `[milliseconds since 1970, value]`, the oldest first; `text` makes a value readable. */
export function Chart({ points, text, label }) {
  const container = useRef()

  useLayoutEffect(() => {
    let chart
    let isGone = false
    const darkMode = matchMedia('(prefers-color-scheme: dark)')

    const draw = async () => {
      const { default: Plot } = await import('uplot')
      if (isGone) return

      chart?.destroy()
      const { clientWidth: width } = container.current
      const options = optionsOf({ width, text, style: getComputedStyle(container.current) })
      chart = new Plot(options, dataOf(points), container.current)
    }

    const watcher = new ResizeObserver(() => chart?.setSize({ width: container.current.clientWidth, height }))
    watcher.observe(container.current)
    darkMode.addEventListener('change', draw)
    void draw()

    return () => {
      isGone = true
      watcher.disconnect()
      darkMode.removeEventListener('change', draw)
      chart?.destroy()
    }
  }, [points])

  return html`<div class="chart" ref=${container} role="img" aria-label=${`${label}: ${text(points.at(-1)[1])} now`}></div>`
}

const dataOf = (points) => [points.map(([at]) => at / 1000), points.map(([, value]) => value)]

/** The canvas cannot use CSS, so its colours are read from otherwise unused properties of the container's `style`. */
function optionsOf({ width, text, style }) {
  const axis = { stroke: style.caretColor, font: `12px ${style.fontFamily}`, ticks: { show: false } }
  return {
    width,
    height,
    legend: { show: false },
    cursor: { show: false },
    scales: { y: { range: (_, _least, most) => [0, Math.max(1, most * 1.15)] } },
    series: [{}, { stroke: style.color, width: 2, fill: style.borderTopColor, points: { show: false } }],
    axes: [
      { ...axis, grid: { show: false }, space: 90, size: 26, values: (_, values) => values.map(dayOf) },
      {
        ...axis,
        grid: { stroke: style.outlineColor, width: 1 },
        size: 60,
        space: 44,
        values: (_, values) => values.map(text),
      },
    ],
  }
}
